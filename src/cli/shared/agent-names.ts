/** The agent that an operator's command is about, and what to say if there is none of that name. */
import { basename, dirname } from 'node:path';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { namesIn } from '../../services/local/workspace/files.ts';

/** The agent may be named by an argument, or with `--as`. */
export function namedOnce(command: string, name: string | undefined, as: string | undefined): string | undefined {
  if (name === undefined || as === undefined || name === as) return name ?? as;
  throw new Plane3Error('cli.usage', { reason: `the agent is named twice: "${name}" and "${as}"`, command });
}

/** The daemon's refusal, without the words of its protocol. @param path Where the agent's credential would be. */
export function unknownAgent(op: string, { code, message }: { code: string; message: string }, path: string): Error {
  const cause = new Plane3Error('agent.no-credential', { name: nameAt(path), path });
  return Object.assign(new Plane3Error('rail.refused', { op, reason: message, code }, { cause }), { message });
}

const nameAt = (path: string): string => basename(path, '.creds').replace(/^local\./, '');

/** The name and all that it becomes by losing one letter. Two names that differ by one slip have one of these in common. */
const slipsOf = (name: string): string[] => [name, ...[...name].map((_, at) => name.slice(0, at) + name.slice(at + 1))];

/** An agent whose name is like that of the missing credential at `path`. */
export function similarAgent(path: string): string | undefined {
  const typed = nameAt(path).toLowerCase();
  const slips = new Set(slipsOf(typed));
  const names = namesIn(dirname(path)).flatMap((file) =>
    file.endsWith('.creds') && file !== basename(path) ? nameAt(file) : [],
  );
  return (
    names.find((name) => slipsOf(name.toLowerCase()).some((slip) => slips.has(slip))) ??
    names.find((name) => name.toLowerCase().includes(typed))
  );
}

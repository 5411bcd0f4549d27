/**
 * `cotal session` sets COTAL_ROOT, so that its agent can post from any folder. An operator's command in another project
 * does not mean that workspace, so it is refused if it would change something. Other commands warn.
 */
import { join, sep } from 'node:path';
import type { Command, OptionValues } from 'commander';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { terminalLine } from '../../domain/terminal-text.ts';
import { realFolder } from '../../services/local/processes/processes.ts';
import { nearestRoot } from '../../services/local/workspace/workspace.ts';

const always = (): boolean => true;

/** The operator's commands that change a mesh or write out its keys, and the options with which they do. */
const CHANGES: Readonly<Record<string, (options: OptionValues, command: Command) => unknown>> = {
  up: always,
  down: always,
  doctor: ({ fix }) => fix,
  'agent add': always,
  'agent export': always,
  'agent grant': always,
  'agent rotate': always,
  'agent resign': always,
  'agent retire': always,
  'channel set': always,
  job: ({ retry, cancel }, command) => retry || (cancel && command.getOptionValueSource('as') !== 'cli'),
  parked: ({ retry, drop }) => retry ?? drop,
  'timer arm': always,
  purge: ({ yes }) => yes,
  backup: always,
  restore: always,
  provider: always,
  'cluster init': always,
  'cluster replace': always,
  'cluster standby': always,
  deliver: always,
  manager: always,
  adopt: always,
  'reconcile-gate': always,
};

const wordsOf = (command: Command): string[] => (command.parent ? [...wordsOf(command.parent), command.name()] : []);

/** The variables with which a session marks its COTAL_ROOT. None if the user's own names the same workspace. */
export function sessionRootVariables(root: string | undefined): Record<string, string> {
  const { COTAL_ROOT: before, COTAL_SESSION_ROOT: ours } = process.env;
  if (root === undefined || (before && before !== ours && realFolder(before) === realFolder(root))) return {};
  return { COTAL_SESSION_ROOT: root, COTAL_SESSION_CWD: process.cwd() };
}

/** Returns a warning if the command may mean another workspace. @throws Plane3Error `session.elsewhere`. */
export function checkSessionRoot(command: Command): string | undefined {
  const { COTAL_ROOT: root, COTAL_SESSION_ROOT: ours, COTAL_SESSION_CWD: began, COTAL_ROOT_ADDED } = process.env;
  // bin/cotal adds the flag to some commands, from the variable.
  const isNamed = command.optsWithGlobals().root !== undefined && !COTAL_ROOT_ADDED;
  if (!root || root !== ours || isNamed) return undefined;
  const nearest = nearestRoot(process.cwd());
  const isMeant =
    nearest === undefined
      ? began !== undefined && join(process.cwd(), sep).startsWith(join(began, sep))
      : realFolder(nearest) === realFolder(root);
  if (isMeant) return undefined;
  if (CHANGES[wordsOf(command).join(' ')]?.(command.opts(), command)) {
    throw new Plane3Error('session.elsewhere', { root, directory: nearest ?? process.cwd() });
  }
  // A command that takes its agent from the session also means the session's mesh.
  if (nearest === undefined || command.getOptionValueSource('as') === 'env') return undefined;
  return terminalLine(
    `! this command uses the session's workspace ${root}, not ${nearest}, in which it runs; choose one with --root`,
  );
}

/** `cotal replay`: replays a recording with the current state machines. Exits with 1 if they would act differently. */
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { type Difference, type Outcome, replay } from '../../inspector/replay.ts';
import { linesOf } from '../../services/local/workspace/bounded-reads.ts';
import type { ExitCode } from '../shared/failure.ts';
import { type Define, examples } from '../shared/frame.ts';
import { plural } from '../shared/table.ts';

export const define: Define = (command, frame) => {
  command.argument('<file>', 'a recording made with "cotal deliver --record FILE"');
  command.action(
    frame.action(async ({ out }, file: string): Promise<ExitCode> => {
      const { head, actors, steps, differences, unknown } = replay(file, read(file));
      for (const difference of differences) out.answer(difference, textOf(difference));
      const same = differences.length === 0 && unknown.length === 0;
      const all = `${steps} steps of ${actors} actors of ${head.process} in space ${head.space}`;
      const gone = unknown.length === 0 ? '' : `; state machines that no longer exist: ${unknown.join(', ')}`;
      out.answer(
        { file, process: head.process, space: head.space, actors, steps, differences: differences.length, unknown },
        same
          ? `${out.paint('green', '✓')} ${all}: nothing would happen differently now`
          : `${out.paint('red', '✗')} ${all}: ${plural(differences.length, 'actor')} would act differently now${gone}`,
      );
      return same ? 0 : 1;
    }),
  );
  examples(
    command,
    'cotal deliver --record yesterday.jsonl',
    'cotal replay yesterday.jsonl',
    'cotal replay yesterday.jsonl --json',
  );
};

/** A step has a few hundred bytes. */
const LINE_MIB = 16;

function* read(path: string): Generator<string> {
  try {
    yield* linesOf(path, LINE_MIB);
  } catch (error) {
    const { code = messageOf(error) } = error as NodeJS.ErrnoException;
    throw new Plane3Error('replay.file', { path, reason: code }, { cause: error });
  }
}

function textOf({ line, machine, id, on, was, now, rest }: Difference): string {
  const after = rest === 0 ? '' : `; its ${plural(rest, 'further step')} not compared`;
  return `line ${line}: ${machine} ${id} on ${on}${after}\n  then  ${outcome(was)}\n  now   ${outcome(now)}`;
}

const outcome = ({ to, asked, said }: Outcome): string =>
  [
    to.join(' ∥ '),
    ...(asked.length === 0 ? [] : [`starts ${asked.join(', ')}`]),
    ...(said.length === 0 ? [] : [`logs ${said.join(', ')}`]),
  ].join('; ');

/** `cotal status`: checks every part of the mesh and prints the results. `cotal doctor` shares this output. */
import { setTimeout as pause } from 'node:timers/promises';
import type { Command } from 'commander';
import { readNumbers } from '../../domain/config.ts';
import type { Fact, FactOptions } from '../../launcher/doctor/fact.ts';
import { factsOf } from '../../launcher/doctor/facts.ts';
import { duration } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import type { Output } from '../shared/output.ts';

const WATCH_S = 2;
const DAY_S = 86_400;

export function printFacts(out: Output, facts: readonly Fact[]): void {
  const width = Math.max(...facts.map(({ name }) => name.length));
  const mark = (ok: boolean | null) =>
    ok === null ? out.paint('yellow', '?') : ok ? out.paint('green', '✓') : out.paint('red', '✗');
  out.answer(
    { facts: facts.map(({ words, ...fact }) => fact) },
    facts.map(({ name, ok, words }) => `${mark(ok)} ${name.padEnd(width)}  ${words}`).join('\n'),
  );
}

export const factOptionsOf = (workspace: { root: string; space: string }): FactOptions => ({
  ...workspace,
  numbers: readNumbers(process.env),
});

export const define: Define = (command: Command, frame) => {
  command.option(
    '--watch [seconds]',
    'repeat every 2 seconds, or at this interval, until Ctrl-C',
    duration('--watch', 's', 1, DAY_S),
  );
  command.action(
    frame.action(async (call, { watch }: { watch?: number | true }) => {
      const workspace = call.workspace();
      if (watch === undefined) {
        printFacts(call.out, await factsOf(factOptionsOf(workspace)));
        return 0;
      }
      const everyMs = 1000 * (watch === true ? WATCH_S : watch);
      const stopped = call.stopped();
      while (!stopped.aborted) {
        const facts = await factsOf(factOptionsOf(workspace));
        if (stopped.aborted) break;
        call.out.clear();
        call.out.text(call.out.paint('dim', `${new Date().toISOString()}  every ${everyMs / 1000} s, Ctrl-C to stop`));
        printFacts(call.out, facts);
        // Rejects on Ctrl-C; the loop ends then.
        await pause(everyMs, undefined, { signal: stopped }).catch(() => {});
      }
      return 0;
    }),
  );
  examples(command, 'cotal status', 'cotal status --watch', 'cotal status --watch 10 --json');
};

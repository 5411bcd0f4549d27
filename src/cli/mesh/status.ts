/** `cotal status`: checks every part of the mesh and sums up the results. `cotal doctor` lists them all. */
import { setTimeout as pause } from 'node:timers/promises';
import type { Command } from 'commander';
import { readNumbers } from '../../domain/config.ts';
import type { Fact, FactOptions } from '../../launcher/doctor/fact.ts';
import { factsOf } from '../../launcher/doctor/facts.ts';
import { wayOf } from '../../launcher/doctor/mesh-commands.ts';
import { duration } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import type { Output } from '../shared/output.ts';
import { statusText } from './status-text.ts';

const WATCH_S = 2;
const DAY_S = 86_400;

/** With `--json`, every check, whatever `text` shows. */
export function printFacts(out: Output, facts: readonly Fact[], text: string): void {
  out.answer({ facts: facts.map(({ name, value, askedAt, ok }) => ({ name, value, askedAt, ok })) }, text);
}

export const factOptionsOf = (workspace: { root: string; space: string }): FactOptions => ({
  ...workspace,
  numbers: readNumbers(process.env),
  way: wayOf(workspace),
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
      const print = (facts: readonly Fact[]): void =>
        printFacts(call.out, facts, statusText(call.out, facts, call.shared));
      if (watch === undefined) {
        print(await factsOf(factOptionsOf(workspace)));
        return 0;
      }
      const everyMs = 1000 * (watch === true ? WATCH_S : watch);
      const stopped = call.stopped();
      while (!stopped.aborted) {
        const facts = await factsOf(factOptionsOf(workspace));
        if (stopped.aborted) break;
        call.out.clear();
        call.out.text(call.out.paint('dim', `${new Date().toISOString()}  every ${everyMs / 1000} s, Ctrl-C to stop`));
        print(facts);
        // Rejects on Ctrl-C; the loop ends then.
        await pause(everyMs, undefined, { signal: stopped }).catch(() => {});
      }
      return 0;
    }),
  );
  examples(command, 'cotal status', 'cotal status --watch', 'cotal status --watch 10 --json');
};

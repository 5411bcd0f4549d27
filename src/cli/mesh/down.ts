/** `cotal down`: stops one part of a space, or all of them in order: delivery daemon, manager, broker. */
import { Argument } from 'commander';
import { readNumbers } from '../../domain/config.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { RecordedProcess } from '../../domain/launcher/process-record.ts';
import { meshElsewhere } from '../../launcher/broker-of-root.ts';
import { stopOf } from '../../launcher/stopper.ts';
import type { StopOutcome } from '../../machines/launcher/stop.machine.ts';
import { readSettings } from '../../services/local/broker/saved-settings.ts';
import { hostOf, logPath } from '../../services/local/processes/process-record.ts';
import type { ExitCode } from '../shared/failure.ts';
import { type Define, examples } from '../shared/frame.ts';
import { journalOf } from '../shared/journal.ts';
import { Progress } from '../shared/progress.ts';

const PARTS: readonly RecordedProcess[] = ['delivery', 'manager', 'broker'];

/** `host`: the pid of a program that embeds the part, and is left alone. */
type Stopped = StopOutcome & { readonly host: number | undefined };

export const define: Define = (command, frame) => {
  command.addArgument(new Argument('[part]', 'the part to stop (default: all of them)').choices(PARTS));
  command.action(
    frame.action(async (call, part: RecordedProcess | undefined): Promise<ExitCode> => {
      const { root, space } = call.workspace();
      const elsewhere = meshElsewhere(root);
      if (elsewhere !== undefined) throw new Plane3Error('down.elsewhere', { host: elsewhere });
      const journal = journalOf('down', logPath({ root, what: 'delivery', space }));
      const numbers = readNumbers(process.env);
      const progress = new Progress();
      const outcomes: Stopped[] = [];
      try {
        for (const target of part === undefined ? PARTS : [part]) {
          progress.say(`stopping ${target}`);
          const outcome = await stopOf({ root, space, numbers, journal }, target);
          outcomes.push({ ...outcome, host: hostOf({ root, what: target, space }) });
          refuse(outcome, part === undefined);
        }
      } finally {
        progress.stop();
      }
      call.out.answer(
        { stopped: outcomes.map(({ target, end, pid, host }) => ({ target, end, pid: pid === 0 ? null : pid, host })) },
        outcomes
          .map((each) => (each.target === 'broker' && each.end !== 'stopped' && leftAlone(root)) || textOf(each))
          .join('\n'),
      );
      return 0;
    }),
  );
  examples(command, 'cotal down', 'cotal down delivery');
};

/**
 * @throws Plane3Error if the target is still running. When everything is stopped, a broker that other spaces need may
 *   stay.
 */
function refuse({ target, end, pid, message }: StopOutcome, isWhole: boolean): void {
  if (end === 'held') throw new Plane3Error('down.busy', { target, pid });
  if (end === 'needed' && !isWhole) throw new Plane3Error('down.needed', { names: message });
  if (end === 'survived') throw new Plane3Error('down.survived', { target, pid });
  if (end === 'failed') throw new Plane3Error('down.failed', { target, reason: message });
}

function textOf({ target, end, pid, message, host }: Stopped): string {
  const stopped = `✓ ${target} stopped (pid ${pid})`;
  const embedded = `• ${target} is embedded in process ${host}, which keeps running`;
  if (end === 'stopped') return host === undefined ? stopped : `${stopped}\n${embedded}`;
  if (host !== undefined) return embedded;
  return end === 'needed' ? `• ${target} keeps running, because ${message} needs it` : `• ${target} was not running`;
}

function leftAlone(root: string): string | undefined {
  try {
    const servers = readSettings(root)?.servers;
    return servers && `• the servers were left alone: ${servers.join()}`;
  } catch {
    // A mesh with damaged settings can still be stopped.
    return undefined;
  }
}

/**
 * Finds the processes of a workspace without its files, in the process table. What is found may get a signal,
 * so it needs proof, while a record is believed until it is disproved.
 */
import { statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import {
  type Command,
  isRunOf,
  optionOf,
  type RecordedIdentity,
  readCommand,
} from '../../../domain/launcher/process-record.ts';
import { brokerFolder, nearestRoot } from '../workspace/workspace.ts';
import { hasProc, inspectProcess, isCommandOf, PROC, pidsByProc, realFolder } from './processes.ts';
import { pidsByPs } from './ps.ts';

type Found = RecordedIdentity & Command & { readonly cwd: string };

/** Leaves out processes for which `root` is another folder, such as those of a container. */
function search(
  root: string,
  isProgram: (argv: readonly string[]) => boolean,
  isWanted: (found: Found) => boolean,
): Found[] {
  return (hasProc() ? pidsByProc(isProgram) : pidsByPs()).flatMap((pid) => {
    const seen = inspectProcess(pid);
    if (seen.kind !== 'alive' || seen.argv === undefined || !isProgram(seen.argv)) return [];
    const { start, argv, cwd, output } = seen;
    if (start === undefined || cwd === undefined) return [];
    const found = { pid, start, argv, cwd, output };
    return isWanted(found) && (!hasProc() || isSameFolder(root, `${PROC}/${pid}/root${realFolder(root)}`))
      ? [found]
      : [];
  });
}

function isSameFolder(one: string, other: string): boolean {
  try {
    const [a, b] = [statSync(one), statSync(other)];
    return a.dev === b.dev && a.ino === b.ino;
  } catch {
    return false;
  }
}

/** The daemons or managers of a workspace. `space` is undefined if the command line names none. */
export function searchRuns(
  root: string,
  what: 'delivery' | 'manager',
): (RecordedIdentity & { space: string | undefined })[] {
  const isRun = (argv: readonly string[]): boolean => isRunOf(what, argv);
  return search(root, isRun, (found) => {
    const { root: named, space = '' } = readCommand(what, found.argv) ?? {};
    return (named ?? nearestRoot(found.cwd)) !== undefined && isCommandOf({ root, what, space })(found);
  }).map(({ pid, start, argv }) => ({ pid, start, space: optionOf(argv, '--space') }));
}

/**
 * The brokers of a workspace, and others that have its store open through a link. `config`: the path that the broker
 * was started with.
 */
export function searchBrokers(root: string): (RecordedIdentity & { config: string; isOurs: boolean })[] {
  const isOurs = isCommandOf({ root, what: 'broker', space: '' });
  const configOf = ({ argv, cwd }: Found): string => resolve(cwd, optionOf(argv, '-c') ?? '');
  const sharesStore = (found: Found): boolean =>
    isSameFolder(join(dirname(configOf(found)), 'store'), join(brokerFolder(root), 'store'));
  return search(root, hasConfig, (found) => isBroker(found) && (isOurs(found) || sharesStore(found))).map((found) => ({
    pid: found.pid,
    start: found.start,
    config: configOf(found),
    isOurs: isOurs(found),
  }));
}

const hasConfig = (argv: readonly string[]): boolean => argv.includes('-c');

/** COTAL_NATS_SERVER may have any name, but then `up` has started it and given it its log. */
const isBroker = ({ argv, output = '' }: Command): boolean =>
  basename(argv[0] ?? '').startsWith('nats-server') || /\/broker\.[0-9a-f]+\.log/.test(output);

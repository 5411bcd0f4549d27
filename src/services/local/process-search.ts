/**
 * Finds the processes of a workspace without its files, in the process table of Linux. What is found may get a signal,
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
} from '../../domain/launcher/process-record.ts';
import { namesIn } from './files.ts';
import { isCommandOf, lookAt, realFolder } from './processes.ts';
import { brokerFolder, nearestRoot } from './workspace.ts';

type Found = RecordedIdentity & Command & { readonly cwd: string };

/** Leaves out processes for which `root` is another folder, such as those of a container. */
function search(root: string, isWanted: (found: Found) => boolean): Found[] {
  return namesIn('/proc').flatMap((name) => {
    const pid = Number(name);
    const seen = Number.isInteger(pid) ? lookAt(pid) : undefined;
    if (seen?.kind !== 'alive') return [];
    const { start, argv, cwd } = seen;
    if (start === undefined || argv === undefined || cwd === undefined) return [];
    const found = { ...seen, pid, start, argv, cwd };
    return isWanted(found) && isSameFolder(root, `/proc/${pid}/root${realFolder(root)}`) ? [found] : [];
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
  return search(root, (found) => {
    if (!isRunOf(what, found.argv)) return false;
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
  return search(root, (found) => isBroker(found) && (isOurs(found) || sharesStore(found))).map((found) => ({
    pid: found.pid,
    start: found.start,
    config: configOf(found),
    isOurs: isOurs(found),
  }));
}

/** COTAL_NATS_SERVER may have any name, but then `up` has started it and given it its log. */
const isBroker = ({ argv, output = '' }: Command): boolean =>
  argv.includes('-c') && (basename(argv[0] ?? '').startsWith('nats-server') || /\/broker\.[0-9a-f]+\.log/.test(output));

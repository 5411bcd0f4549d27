/**
 * When to believe the record of a running process. A record does not prove that the process is alive: it may have died
 * without removing the record, its pid may belong to another program, or the file may be incomplete. But a record is
 * rejected only on proof; if the system does not tell, it is believed.
 */

export type RecordedProcess = 'delivery' | 'manager' | 'broker';

/** Content of a record: the pid, and `<boot id> <start ticks>`, or `-` if the system did not tell. */
export interface RecordedIdentity {
  readonly pid: number;
  readonly start: string;
}

/** What a process runs, in which folder, and the file of its standard output. Both paths follow a rename. */
export interface Command {
  readonly argv: readonly string[];
  readonly cwd?: string | undefined;
  readonly output?: string | undefined;
}

/**
 * What the system says about a pid. A zombie counts as gone once all its threads have ended. Fields that cannot be read
 * are absent.
 */
export type SeenProcess =
  | { readonly kind: 'gone' }
  | ({ readonly kind: 'alive'; readonly start?: string } & Partial<Command>);

/**
 * `dead`: the recorded process is proved not to run any more. `host`: the pid of the very process that wrote the record,
 * which is not `cotal` and is never signalled.
 */
export type RecordVerdict =
  | ({ readonly kind: 'running' } & RecordedIdentity)
  | { readonly kind: 'stale'; readonly reason: string; readonly dead: boolean; readonly host?: number };

const START = /^[0-9a-f-]{8,64} \d{1,20}$/;
const UNKNOWN = '-';

export const recordText = ({ pid, start }: RecordedIdentity): string => `${pid}\n${start}\n`;

/** Reads a record, or returns why it is not valid. */
export function readRecord(text: string): RecordedIdentity | { readonly reason: string } {
  const [pid = '', start = '', ...rest] = text.split('\n');
  if (!/^[1-9]\d{0,9}$/.test(pid)) return { reason: 'its first line is not a pid' };
  if (!text.endsWith('\n') || rest.join('') !== '') return { reason: 'it is half written' };
  if (start !== UNKNOWN && !START.test(start)) return { reason: 'its second line is not a start time' };
  return { pid: Number(pid), start };
}

/**
 * Compares a record with what the system says about its pid. `isWanted`: whether a command line is the right program.
 */
export function judgeRecord(
  record: RecordedIdentity,
  seen: SeenProcess,
  isWanted: (process: Command) => boolean,
): RecordVerdict {
  const { pid, start } = record;
  const stale = (reason: string, more?: object): RecordVerdict => ({ kind: 'stale', reason, dead: true, ...more });
  if (seen.kind === 'gone') return stale(`process ${pid} is gone`);
  if (seen.start !== undefined && start !== UNKNOWN && seen.start !== start) {
    return stale(`process ${pid} is another one: it started at another time`);
  }
  const { argv } = seen;
  if (argv !== undefined && !isWanted({ ...seen, argv })) {
    // A copied workspace has the record of the original's daemon.
    const isHost = seen.start === start && readCommand('delivery', argv) === undefined;
    return stale(`process ${pid} is another program (${basename(argv[0] ?? '')})`, isHost ? { host: pid } : {});
  }
  return { kind: 'running', pid, start: start === UNKNOWN ? (seen.start ?? UNKNOWN) : start };
}

/** Whether a pid still belongs to the process that was found. Checked before every signal. */
export const isSame = (found: RecordedIdentity, seen: SeenProcess): boolean =>
  seen.kind === 'alive' && (found.start === UNKNOWN || seen.start === undefined || seen.start === found.start);

const basename = (path: string): string => path.slice(path.lastIndexOf('/') + 1);

const PROGRAM = /^cotal(\.[cm]?[jt]s)?$/;
const VERBS: Readonly<Record<Exclude<RecordedProcess, 'broker'>, string>> = { delivery: 'deliver', manager: 'manager' };

/** Options in the command line of `cotal deliver` or `cotal manager`; undefined for any other command. */
export function readCommand(
  what: Exclude<RecordedProcess, 'broker'>,
  argv: readonly string[],
): { readonly space?: string; readonly root?: string } | undefined {
  const program = argv.findIndex((word) => PROGRAM.test(basename(word)));
  if (program === -1) return undefined;
  const words = argv.slice(program + 1);
  if (!words.includes(VERBS[what])) return undefined;
  const space = optionOf(words, '--space');
  const root = optionOf(words, '--root');
  return { ...(space === undefined ? {} : { space }), ...(root === undefined ? {} : { root }) };
}

/** Whether Node.js runs exactly this command. `cotal down manager` and `strace cotal manager` only mention it. */
export function isRunOf(what: Exclude<RecordedProcess, 'broker'>, argv: readonly string[]): boolean {
  const [runtime = '', program = '', verb] = argv.filter(
    (word, at) => !word.startsWith('-') && !['--root', '--space'].includes(argv[at - 1] ?? ''),
  );
  return basename(runtime).startsWith('node') && PROGRAM.test(basename(program)) && verb === VERBS[what];
}

/** Value of `--name value` or `--name=value`. */
export function optionOf(words: readonly string[], name: string): string | undefined {
  const joined = words.find((word) => word.startsWith(`${name}=`));
  if (joined !== undefined) return joined.slice(name.length + 1);
  const at = words.indexOf(name);
  return at === -1 ? undefined : words[at + 1];
}

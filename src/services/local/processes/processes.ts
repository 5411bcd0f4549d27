/**
 * Reads from the system what a process is. On Linux that is `/proc`; elsewhere `ps`.
 */
import { existsSync, globSync, readFileSync, readlinkSync, realpathSync } from 'node:fs';
import { dirname, isAbsolute, resolve } from 'node:path';
import {
  type Command,
  optionOf,
  type RecordedProcess,
  readCommand,
  type SeenProcess,
} from '../../../domain/launcher/process-record.ts';
import { isAlive, namesIn } from '../workspace/files.ts';
import { configPath, cotalFolder, loadingConfigPath, nearestRoot } from '../workspace/workspace.ts';
import { askPs } from './ps.ts';

export const PROC = process.env.COTAL_PROC || '/proc';
export const hasProc = (proc = PROC): boolean => existsSync(`${proc}/self/stat`);
/** Flag of kernel threads (`PF_KTHREAD`). */
const KERNEL_THREAD = 0x00200000;
const BLANK = /^\0*$/;
const splitArguments = (line: string): string[] => line.replace(/\0$/, '').split('\0');

/** @param proc Folder with the system's process files. */
export function inspectProcess(pid: number, proc = PROC): SeenProcess {
  const stat = readOr(`${proc}/${pid}/stat`);
  if (stat === undefined) return (hasProc(proc) ? undefined : askPs(pid)) ?? { kind: isAlive(pid) ? 'alive' : 'gone' };
  // The process name in parentheses may contain anything, so parse from the last parenthesis.
  const [state, ...fields] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const isOfKernel = (Number(fields[5]) & KERNEL_THREAD) !== 0;
  const name = `[${stat.slice(stat.indexOf('(') + 1, stat.lastIndexOf(')'))}]`;
  // The state is that of the main thread. Until the others have ended too, ports and files stay open.
  if ((state === 'Z' || state === 'X') && Number(fields[16]) <= 1) return { kind: 'gone' };
  const boot = readOr(`${proc}/sys/kernel/random/boot_id`)?.trim();
  const ticks = fields[18];
  const line = readOr(`${proc}/${pid}/cmdline`);
  const cwd = linkOr(`${proc}/${pid}/cwd`);
  const output = linkOr(`${proc}/${pid}/fd/1`);
  return {
    kind: 'alive',
    ...(boot === undefined || ticks === undefined ? {} : { start: `${boot} ${ticks}` }),
    // An empty command line proves nothing: a process has none during `exec`, and may clear its own. A kernel thread
    // has none either, but is certainly not one of ours, so it gets its name as `argv`.
    ...(isOfKernel ? { argv: [name] } : line === undefined || BLANK.test(line) ? {} : { argv: splitArguments(line) }),
    ...(cwd === undefined ? {} : { cwd }),
    ...(output === undefined ? {} : { output }),
  };
}

/** The processes in `/proc` whose command line passes the test. That takes one read for each, where `inspectProcess` takes five. */
export const pidsByProc = (isWanted: (argv: readonly string[]) => boolean): number[] =>
  namesIn(PROC)
    .map(Number)
    .filter((pid) => Number.isInteger(pid) && isWanted(splitArguments(readOr(`${PROC}/${pid}/cmdline`) ?? '')));

/** Another process that has this file open, as far as `/proc` shows that to this user. @param path With links resolved. */
export function pidWithOpenFile(path: string): number | undefined {
  const open = globSync('[0-9]*/fd/*', { cwd: PROC }).filter((entry) => linkOr(`${PROC}/${entry}`) === path);
  return open.map((entry) => Number.parseInt(entry, 10)).find((pid) => pid !== process.pid);
}

/** Start time of a process as `<boot id> <start ticks>`, or `-` if the system does not tell. */
export function startOf(pid: number): string {
  const seen = inspectProcess(pid);
  return (seen.kind === 'alive' ? seen.start : undefined) ?? '-';
}

/**
 * Whether a command line is that of this process. A missing root or space counts as a match. If the workspace was moved,
 * the command line has the old path; the log and the working directory that `up` gave the process have the new one.
 */
export const isCommandOf =
  ({ root, what, space }: { root: string; what: RecordedProcess; space: string }) =>
  ({ argv, cwd, output }: Command): boolean => {
    const from = (path: string): string | undefined =>
      isAbsolute(path) ? path : cwd === undefined ? undefined : resolve(cwd, path);
    const isOurs = (path: string | undefined, own: string): boolean =>
      path === undefined || realFolder(path) === realFolder(own);
    const logsHere = output?.startsWith('/') === true && isOurs(dirname(output), cotalFolder(root));
    if (what === 'broker') {
      const config = optionOf(argv, '-c');
      const own = [configPath(root), loadingConfigPath(root)];
      return config !== undefined && (logsHere || own.some((path) => isOurs(from(config), path)));
    }
    const command = readCommand(what, argv);
    if (command === undefined) return false;
    if (command.space !== undefined && command.space !== space) return false;
    if (argv.includes('--launched') && (logsHere || cwd === realFolder(root))) return true;
    if (command.root !== undefined) return isOurs(from(command.root), root);
    return cwd === undefined || isOurs(nearestRoot(cwd), root);
  };

/** The path with all symbolic links resolved; unchanged if it does not exist. */
export function realFolder(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return resolve(path);
  }
}

/** The variables that a process was started with, as `NAME=value`; none if the system does not tell. */
export const environmentOf = (pid: number): string[] => readOr(`${PROC}/${pid}/environ`)?.split('\0') ?? [];

/** The hard limit of open files, to which nats-server raises its own; undefined if the system does not tell. */
export function descriptorLimitOf(pid: number | 'self'): number | undefined {
  const [, hard] = /^Max open files +\w+ +(\d+)/m.exec(readOr(`${PROC}/${pid}/limits`) ?? '') ?? [];
  return hard === undefined ? undefined : Number(hard);
}

export function readOr(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return undefined;
  }
}

function linkOr(path: string): string | undefined {
  try {
    return readlinkSync(path);
  } catch {
    return undefined;
  }
}

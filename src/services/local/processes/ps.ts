/** The process table of a system without `/proc`, such as macOS: `ps`, and `lsof` for folder and output of a process. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import type { SeenProcess } from '../../../domain/launcher/process-record.ts';

/** Stands for the boot id: a time by the wall clock needs none. */
const ANY_BOOT = '00000000';

/** Empty if the program is missing. Its times do not depend on the caller's language and zone. */
function output(program: string, ...words: string[]): string {
  const env = { ...process.env, LC_ALL: '', LC_TIME: 'C', LC_CTYPE: UTF8, TZ: 'UTC' };
  return spawnSync(program, words, { env, encoding: 'utf8', timeout: 10_000, maxBuffer: 2 ** 26 }).stdout ?? '';
}
const UTF8 = process.platform === 'darwin' ? 'UTF-8' : 'C.UTF-8';

/** Undefined if `ps` does not tell. */
export function askPs(pid: number): SeenProcess | undefined {
  const row = output('ps', '-ww', '-o', 'stat=', '-o', 'lstart=', '-o', 'args=', '-p', String(pid));
  const [, state, started, line = ''] = /^\s*(\S+)\s+(.+?:\d\d \d{4})\s+(.*)/.exec(row) ?? [];
  const startS = Date.parse(`${started} UTC`) / 1000;
  if (state === undefined || Number.isNaN(startS)) return undefined;
  // `l` marks a process with several threads on Linux.
  if (state.startsWith('Z') && !state.includes('l')) return { kind: 'gone' };
  const pathOf = (descriptor: string): string | undefined =>
    /^n(\/(?!proc\/).*)$/m.exec(output('lsof', '-a', '-p', String(pid), '-d', descriptor, '-Fn'))?.[1];
  return {
    kind: 'alive',
    start: `${ANY_BOOT} ${startS}`,
    // A name in brackets means that the command line could not be read.
    ...(/^[[(]/.test(line) ? {} : { argv: splitArguments(line) }),
    // `lsof` is slow, and most callers need only the start time.
    get cwd() {
      return pathOf('cwd');
    },
    get output() {
      return pathOf('1');
    },
  };
}

/** `ps` joins the arguments with spaces. Words that together are an existing path were one argument. */
function splitArguments(line: string): string[] {
  const [rest, words]: [string[], string[]] = [line.split(' '), []];
  const endsPath = (_: string, at: number): boolean =>
    existsSync(
      rest
        .slice(0, at + 1)
        .join(' ')
        .replace(/^--root=/, ''),
    );
  while (rest.length > 0)
    words.push(rest.splice(0, Math.max(0, rest.slice(0, 16).findLastIndex(endsPath)) + 1).join(' '));
  return words;
}

/** The processes with this text in their command line. Those of a mesh run `cotal`, or name a file in a `.cotal`. */
export const pidsByPs = (text = 'cotal'): number[] =>
  output('ps', '-A', '-ww', '-o', 'pid=', '-o', 'args=')
    .split('\n')
    .filter((row) => row.includes(text))
    .map((row) => Number.parseInt(row, 10));

/** Checks before a post is taken that the system can start a command. Each start that fails would count as a delivery. */
import { accessSync, closeSync, constants, openSync, readSync, statSync } from 'node:fs';
import { basename, delimiter, resolve } from 'node:path';
import { Plane3Error } from '../domain/errors/catalogue.ts';

/** Enough for a `#!` line, and for the headers of a binary with the name of its loader. */
const HEAD_BYTES = 4_096;
/** Linux follows this many scripts that are the interpreter of another. */
const MAX_DEPTH = 4;
const SHELL = /^(ba|da|a|k|z)?sh$/;
const CRLF = 'the file has Windows line ends (CRLF); save it with LF';

/** @throws Plane3Error `work.command` unless the system would find a program of this name, and its interpreter. */
export function mustBeRunnable(name: string): void {
  const reasons = programsNamed(name).map((path) => whyUnrunnable(path, 0));
  if (reasons.includes(undefined)) return;
  const missing = name.includes('/') ? 'it is no executable file' : 'it is not on PATH';
  throw new Plane3Error('work.command', { name, reason: reasons[0] ?? missing });
}

function programsNamed(name: string): string[] {
  const folders = name.includes('/') ? [''] : (process.env.PATH ?? '/usr/bin:/bin').split(delimiter);
  return folders.map((folder) => resolve(folder, name)).filter(isProgram);
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

function whyUnrunnable(path: string, depth: number): string | undefined {
  const head = headOf(path);
  const loader = loaderOf(head);
  if (loader !== undefined)
    return isProgram(loader) ? undefined : `it was built for a system with the loader ${loader}`;
  const line = /^(\uFEFF?)#![ \t]*([^ \t\n]+)[ \t]*([^\n]*?)[ \t]*(?:\n|$)/.exec(head.toString('utf8'));
  if (line === null) return undefined;
  const [, mark, interpreter = '', argument = ''] = line;
  const wanted = basename(interpreter) === 'env' ? programOfEnv(argument) : undefined;
  const named = wanted ?? interpreter;
  const isShell = SHELL.test(basename(named));
  // The system sees no "#!" then, and gives the file to sh.
  if (mark !== '') return isShell ? undefined : `a byte order mark hides its interpreter ${JSON.stringify(named)}`;
  if (!isProgram(interpreter)) return lacks(interpreter, 'is no executable file');
  if (wanted !== undefined && programsNamed(wanted).length === 0) return lacks(wanted, 'is not on PATH');
  if (isShell && argument.endsWith('\r')) return `its interpreter ${JSON.stringify(named)} cannot read it: ${CRLF}`;
  return depth < MAX_DEPTH ? whyUnrunnable(interpreter, depth + 1) : 'its interpreters are scripts without end';
}

const lacks = (interpreter: string, why: string): string =>
  `its interpreter ${JSON.stringify(interpreter)} ${why}${interpreter.endsWith('\r') ? `: ${CRLF}` : ''}`;

/** The program that `env` looks for on PATH. Undefined if options, variables or quotes make that uncertain. */
function programOfEnv(argument: string): string | undefined {
  const [, program] = /^(?:-S[ \t]*)?(\w[\w.+-]*\r?)(?:[ \t]|$)/.exec(argument) ?? [];
  return argument.startsWith('-S') ? program?.trimEnd() : program;
}

/** Empty for a program that may be run, but not read. */
function headOf(path: string): Buffer {
  const head = Buffer.alloc(HEAD_BYTES);
  try {
    const file = openSync(path, 'r');
    try {
      return head.subarray(0, readSync(file, head));
    } finally {
      closeSync(file);
    }
  } catch {
    return Buffer.alloc(0);
  }
}

/** The dynamic loader that an ELF binary names. A binary for glibc finds none on a system with musl, and the reverse. */
function loaderOf(head: Buffer): string | undefined {
  const text = head.toString('latin1');
  return text.startsWith('\x7fELF') ? /(?<![!-~])\/[\w./+-]*\/ld-[\w.-]+\.so\.\d(?=\0)/.exec(text)?.[0] : undefined;
}

/** Checks before a post is taken that the system can start a command. Each start that fails would count as a delivery. */
import { accessSync, closeSync, constants, openSync, readSync, statSync } from 'node:fs';
import { basename, delimiter, resolve } from 'node:path';
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { encodingOf } from '../workspace/bounded-reads.ts';

/** Enough for a `#!` line, and for the headers of a binary with the name of its loader. */
const HEAD_BYTES = 4_096;
/** Linux follows this many scripts that are the interpreter of another. */
const MAX_DEPTH = 4;
const SHELL = /^(ba|da|a|k|z)?sh$/;
/** Unlike Perl and Ruby, these do not split an argument that has several options. */
const STRICT = /^(node(js)?|python[\d.]*)$/;
/** Python takes all that follows -W or -X for their value, and ignores one that it does not know. */
const SEVERAL_OPTIONS = /^-(?!\w*[WX])[\w-]+[ \t]+-/;
const IS_LINUX = process.platform === 'linux';
const LINE_BYTES = 255;
const CRLF = 'the file has Windows line ends (CRLF); save it with LF';

/** @throws Plane3Error `work.command` unless the system would find a program of this name, and its interpreter. */
export function mustBeRunnable(name: string): void {
  const reason = whyNotRunnable(name);
  if (reason !== undefined) throw new Plane3Error('work.command', { name, reason });
}

export function whyNotRunnable(name: string): string | undefined {
  const reasons = programsNamed(name).map((path) => whyUnrunnable(path, 0));
  if (reasons.includes(undefined)) return undefined;
  return reasons[0] ?? (name.includes('/') ? 'it is no executable file' : 'it is not on PATH');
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
  if (head.toString('latin1', 0, 2) !== '#!') return whyHidden(head);
  // Linux ends the line at a NUL too, and takes all that follows the interpreter for one argument.
  const read = IS_LINUX ? head.subarray(0, LINE_BYTES) : head;
  const line = /^#![ \t]*([^ \t\n\0]+)[ \t]*([^\n\0]*?)[ \t]*(?=[\n\0]|$)/.exec(read.toString('utf8'));
  // It cuts off a long argument, but runs no interpreter whose name may be cut off.
  const [named = ''] = /^#![ \t]*[^ \t\n\0]+/.exec(head.toString('latin1')) ?? [];
  if (named.length > read.length) return `Linux reads only ${LINE_BYTES} bytes of its "#!" line`;
  if (line === null) return undefined;
  const [, interpreter = '', argument = ''] = line;
  if (!isProgram(interpreter)) return lacks(interpreter, 'is no executable file');
  if (depth > MAX_DEPTH) return 'its interpreters are scripts without end';
  const reason =
    basename(interpreter) === 'env' ? whyEnvFails(argument, depth) : whyArgumentFails(interpreter, argument);
  return reason ?? whyUnrunnable(interpreter, depth + 1);
}

/** The system gives a file that does not begin with "#!" to sh. */
function whyHidden(head: Buffer): string | undefined {
  if (encodingOf(head) !== 'utf-8') return 'the file is saved as UTF-16; save it as UTF-8';
  const [, before, named] = /^(\s+)#![ \t]*(?:\S*\/env[ \t]+(?:-S[ \t]*)?)?(\S+)/.exec(head.toString('utf8')) ?? [];
  if (named === undefined || SHELL.test(basename(named))) return undefined;
  return `${before === '\uFEFF' ? 'a byte order mark' : 'white space before "#!"'} hides its interpreter ${JSON.stringify(named)}`;
}

function whyArgumentFails(interpreter: string, argument: string): string | undefined {
  const name = basename(interpreter);
  if (SHELL.test(name) && argument.endsWith('\r')) return cannotRead(interpreter);
  const fails = SHELL.test(name) ? /[ \t]/.test(argument) : STRICT.test(name) && SEVERAL_OPTIONS.test(argument);
  return IS_LINUX && fails ? unsplit(argument, `${interpreter} ${argument}`) : undefined;
}

/** Undefined also if options, quotes or a PATH of its own make it uncertain what `env` runs. */
function whyEnvFails(argument: string, depth: number): string | undefined {
  const split = /^(?:-v*S|--split-string=)(.*)$/s.exec(argument)?.[1] ?? (IS_LINUX ? undefined : argument);
  if (split === undefined && /^(-\w*S|--s)/.test(argument)) return undefined;
  if (split === undefined && /[ \t]/.test(argument) && !isProgram(argument)) return unsplit(argument, argument);
  const words = split?.trim().split(/\s+/) ?? [argument];
  const program = words.find((word) => !/^(?!PATH=)\w+=[^'"\\]*$/.test(word));
  if (!program) return 'its "#!" line gives env no program';
  if (split !== undefined && /^-|['"\\$=]/.test(program)) return undefined;
  const reasons = programsNamed(program).map((path) => whyUnrunnable(path, depth + 1));
  if (reasons.length === 0) return lacks(program, program.includes('/') ? 'is no executable file' : 'is not on PATH');
  if (SHELL.test(basename(program)) && argument.endsWith('\r')) return cannotRead(program);
  return reasons.includes(undefined) ? undefined : reasons[0];
}

const lacks = (interpreter: string, why: string): string =>
  `its interpreter ${JSON.stringify(interpreter)} ${why}${interpreter.endsWith('\r') ? `: ${CRLF}` : ''}`;

const cannotRead = (shell: string): string => `its interpreter ${JSON.stringify(shell)} cannot read it: ${CRLF}`;

const unsplit = (argument: string, command: string): string =>
  `Linux passes ${JSON.stringify(argument)} as one argument; begin it with ${JSON.stringify(`#!/usr/bin/env -S ${command.trimEnd()}`)}`;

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

/**
 * Keeps Node.js from restoring the terminal's modes at its exit (nodejs/node#35536). A command that starts in the
 * background has saved the modes of the shell's prompt, and restoring those turns echo off.
 */
import { closeSync, fstatSync } from 'node:fs';
import { isatty } from 'node:tty';
import { PROC, readOr } from '../../services/local/processes/processes.ts';

const STDIO = [0, 1, 2];
/** These commands change the modes, or give the terminal to a program that may. */
const CHANGERS = ['session', 'work', 'repair'];
const ignore = (): void => {};

/** False if that is unknown: without /proc, or without a controlling terminal. */
function isInBackground(): boolean {
  const stat = readOr(`${PROC}/self/stat`) ?? '';
  const [, , group, , , foregroundGroup] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return Number(foregroundGroup) > 0 && foregroundGroup !== group;
}

/** Call it before the command runs. Returns the function that ends the process. */
export function exitFor(command = ''): (code: number) => void {
  const mayRestore = CHANGERS.includes(command) && !isInBackground();
  // Node.js's own signal handler restores the modes too. Adding and removing a listener uninstalls that handler.
  // With a pipe or a socket, the handler has to stay, because it also restores their blocking mode.
  if (!mayRestore && !STDIO.some((fd) => fstatSync(fd).isFIFO() || fstatSync(fd).isSocket())) {
    for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, ignore).off(signal, ignore);
  }
  return (code) => {
    // Node.js skips a closed descriptor. This listener comes last, so the others can still print.
    if (!mayRestore || isInBackground()) process.on('exit', () => STDIO.filter(isatty).forEach(closeSync));
    process.exit(code);
  };
}

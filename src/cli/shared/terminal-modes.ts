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
/** The bit of SIGTSTP in a mask of signals. An interactive shell ignores that signal. */
const SIGTSTP = 1 << 19;
const ignore = (): void => {};

function statOf(pid: number | 'self') {
  const stat = readOr(`${PROC}/${pid}/stat`) ?? '';
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const [group = 0, foregroundGroup = 0, ignoredSignals = 0] = [2, 5, 30].map((at) => Number(fields[at] ?? 0));
  return { isTimeout: stat.includes(' (timeout) '), group, foregroundGroup, ignoredSignals };
}

/** Whether this process is a background job. Without /proc or a controlling terminal, it counts as a foreground job. */
function isInBackground(): boolean {
  const { group, foregroundGroup } = statOf('self');
  if (foregroundGroup <= 0 || foregroundGroup === group) return false;
  // `timeout` makes its own group even in the foreground. So its command is in the background only while a shell prompts.
  return !statOf(group).isTimeout || (statOf(foregroundGroup).ignoredSignals & SIGTSTP) !== 0;
}

/** Call it before the command runs. Returns the function that ends the process. */
export function exitFor(command = ''): (code: number) => void {
  const mayRestore = CHANGERS.includes(command) && !isInBackground();
  // Node.js's own signal handler restores the modes too. Adding and removing a listener uninstalls that handler.
  // If a standard stream is a pipe or a socket, the handler has to stay, because it also makes that stream blocking again.
  if (!mayRestore && !STDIO.some((fd) => fstatSync(fd).isFIFO() || fstatSync(fd).isSocket())) {
    for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, ignore).off(signal, ignore);
  }
  return (code) => {
    // Node.js restores no modes through a closed descriptor. This listener runs last, so the others can still print.
    if (!mayRestore || isInBackground()) process.on('exit', () => STDIO.filter(isatty).forEach(closeSync));
    process.exit(code);
  };
}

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
/** SIGTSTP and SIGTTOU in a mask of signals. An interactive shell ignores both. */
const IGNORED_BY_SHELL = (1 << 19) | (1 << 21);
const ignore = (): void => {};

/** Reads ppid, pgrp, tpgid and sigignore of proc_pid_stat(5). Each is 0 if the process cannot be read. */
function statOf(pid: number | 'self') {
  const stat = readOr(`${PROC}/${pid}/stat`) ?? '';
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const [parent = 0, group = 0, foreground = 0, ignored = 0] = [1, 2, 5, 30].map((at) => Number(fields[at] ?? 0));
  return {
    parent,
    group,
    foreground,
    isShell: (ignored & IGNORED_BY_SHELL) === IGNORED_BY_SHELL,
    isTimeout: stat.includes('timeout)'),
  };
}

/** Whether an interactive shell runs this process as a background job. Without /proc, returns false. */
function isInBackground(when: 'start' | 'exit'): boolean {
  const { group, foreground } = statOf('self');
  if (foreground <= 0 || foreground === group) return false;
  const leader = statOf(group);
  // If the group's leader is gone at the start, as after `(cotal work &)`, this is a background job.
  // A leader that has ended since then may have been a `timeout` in the foreground.
  if (leader.group === 0) return when === 'start';
  // A script or `timeout` can create a process group while the user waits for the command. So this is a background
  // job only if an interactive shell has started the group's leader, and that leader is not `timeout`.
  return statOf(leader.parent).isShell && !leader.isTimeout;
}

/** Call it before the command runs. Returns the function that ends the process. */
export function exitFor(command = ''): (code: number) => void {
  const mayRestore = CHANGERS.includes(command) && !isInBackground('start');
  // Node.js's own signal handler restores the modes too. Adding and removing a listener uninstalls that handler.
  // The handler also makes pipes and sockets blocking again, so keep it if a standard stream is a pipe or a socket.
  if (!mayRestore && !STDIO.some((fd) => fstatSync(fd).isFIFO() || fstatSync(fd).isSocket())) {
    for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, ignore).off(signal, ignore);
  }
  return (code) => {
    // Node.js restores no modes through a closed descriptor. These listeners run last, so the others can still print.
    if (!mayRestore || isInBackground('exit'))
      for (const fd of STDIO.filter(isatty)) process.on('exit', () => closeSync(fd));
    process.exit(code);
  };
}

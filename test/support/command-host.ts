/**
 * Runs one command line of `cotal` after the other, so that modules are loaded once: see `reused-process.ts`. It ends the
 * output of each with a mark on stdout and stderr, and exits like `cotal` if a command leaves anything running.
 */
import type { ChildProcess } from 'node:child_process';
import { subscribe } from 'node:diagnostics_channel';
import { setImmediate as turn } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import './resolve-once.ts';

const ENTRY = new URL('../../src/cli/cotal.ts', import.meta.url);
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
const { exit, stdout, stderr } = process;
const running = () => process.getActiveResourcesInfo().filter((kind) => kind !== 'PipeWrap');

const children: ChildProcess[] = [];
subscribe('child_process', (message) => children.push(message.process));

const intervals: NodeJS.Timeout[] = [];
const { setInterval: startInterval } = globalThis;
globalThis.setInterval = (...args) => {
  const interval = startInterval(...args);
  intervals.push(interval);
  return interval;
};

/** As an exit does: the mesh of `up --detach` goes on, but nobody hears it, and nobody rotates its logs. */
function letGo(): void {
  for (const interval of intervals.splice(0)) clearInterval(interval);
  for (const child of children.splice(0)) {
    child.removeAllListeners().unref();
    for (const stream of child.stdio ?? []) stream?.destroy();
  }
}

process.on('disconnect', () => exit());
process.on('message', async ({ words, cwd, env, mark }) => {
  const exited = new Promise((resolve) => {
    process.exit = resolve;
  });
  process.argv = [process.execPath, fileURLToPath(ENTRY), ...words];
  for (const name of Object.keys(process.env)) delete process.env[name];
  Object.assign(process.env, env);
  process.chdir(cwd);
  await import(`${ENTRY}?${mark}`);
  const code = await exited;
  process.chdir('/');
  letGo();
  for (const signal of SIGNALS) process.removeAllListeners(signal);
  for (const stream of [stdout, stderr]) stream.removeAllListeners('error');
  // A socket that was closed is still listed for a moment.
  for (let turns = 0; turns < 5 && running().length > 0; turns++) await turn();
  if (running().length > 0) exit(code);
  stdout.write(`${mark}${code}\n`);
  stderr.write(`${mark}\n`);
});

// Runs `bin/cotal` in a shell, for a tool that has given that file to Node.js, as Yarn does. This process stays as the
// command's parent: it passes signals on, and ends as the command does.
const { spawn } = require('node:child_process');
const { closeSync } = require('node:fs');
const { constants } = require('node:os');
const { join } = require('node:path');
const { isatty } = require('node:tty');

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2'];

// Whoever starts this file with a certain Node.js may have no other on PATH.
const env = { ...process.env, COTAL_FROM_NODE: '1', COTAL_NODEJS: process.env.COTAL_NODEJS || process.execPath };
if (process.versions.pnp) {
  env.NODE_OPTIONS = `${env.NODE_OPTIONS ?? ''} --require ${JSON.stringify(join(__dirname, 'yarn-loader.cjs'))}`;
}

const passOn = (signal) => child.kill(signal);
for (const signal of SIGNALS) process.on(signal, passOn);
const child = spawn('/bin/sh', [join(__dirname, 'cotal'), ...process.argv.slice(2)], { env, stdio: 'inherit' });
// With the command's arguments, `cotal status` and `down` would take this process for a second daemon.
process.title = 'cotal';
child.once('exit', (code, signal) => {
  process.exitCode = code ?? 128 + constants.signals[signal];
  for (const each of SIGNALS) process.off(each, passOn);
  // The terminal's modes are up to the command (see src/cli/shared/terminal-modes.ts).
  for (const fd of [0, 1, 2].filter(isatty)) closeSync(fd);
  if (signal !== null) process.kill(process.pid, signal);
});

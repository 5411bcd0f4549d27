/** A network namespace that has only loopback. Nothing in it can reach a maker's servers, or anything else. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Server } from 'node:net';

/** Hands a listening socket to its parent, which stays outside, and lives as long as that. */
const KEEPER = `
const server = require('node:net').createServer().listen(0, '127.0.0.1', () => {
  process.send(Object.keys(require('node:os').networkInterfaces()), server, () => server.close());
});
process.on('disconnect', () => process.exit());`;

export async function startIsland() {
  const words = ['-rn', 'sh', '-ec', 'ip link set lo up; exec "$0" -e "$1"', process.execPath, KEEPER];
  const keeper = spawn('unshare', words, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
  const ended = once(keeper, 'exit');
  const [interfaces, listener] = (await Promise.race([once(keeper, 'message'), ended])) as [unknown, Server];
  if (String(interfaces) !== 'lo') throw new Error(`no namespace with only loopback: ${interfaces}`);
  return {
    listener,
    /** Put before a command, these words run it in the namespace. */
    enter: ['nsenter', '--target', `${keeper.pid}`, '--user', '--net', '--preserve-credentials'],
    async end(): Promise<void> {
      keeper.kill();
      await ended;
    },
  };
}

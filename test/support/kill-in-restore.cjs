// For NODE_OPTIONS=--require: kills `cotal up` at a step of a restore (KILL_AT), and lists what it syncs in the file SYNCED.
// KILL_WITH names another signal than SIGKILL.
const processes = require('node:child_process');
const fs = require('node:fs');
const { syncBuiltinESMExports } = require('node:module');
const { Socket } = require('node:net');

function after(object, name, stepOf) {
  const usual = object[name];
  object[name] = function (...given) {
    const result = usual.apply(this, given);
    if (stepOf(...given) === process.env.KILL_AT) process.kill(process.pid, process.env.KILL_WITH ?? 'SIGKILL');
    return result;
  };
}

after(processes, 'spawn', (_, words) => String(words).endsWith('loading.conf') && 'starting');
after(Socket.prototype, 'write', (data) => Buffer.from(data).includes('SNAPSHOT.RESTORE.CHAT') && 'loading');
after(processes.ChildProcess.prototype, 'kill', () => 'stopping');
after(fs, 'fsyncSync', (descriptor) => {
  if (process.env.SYNCED === undefined) return false;
  const path = fs.readlinkSync(`/proc/self/fd/${descriptor}`);
  fs.appendFileSync(process.env.SYNCED, `${path}\n`);
  return path.endsWith('.blk') && 'syncing';
});
after(fs, 'renameSync', (_, to) => to.endsWith('restore.json') && fs.readFileSync(to).includes('CHAT') && 'noted');
after(processes, 'spawn', (_, words) => String(words).endsWith('nats-server.conf') && 'serving');
syncBuiltinESMExports();

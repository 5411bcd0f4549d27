// For NODE_OPTIONS=--require: kills a command right after its nth write (KILL_AFTER), to the broker or below KILL_FOLDER.
const fs = require('node:fs');
const { syncBuiltinESMExports } = require('node:module');
const { Socket } = require('node:net');

const WRITE =
  /^H?PUB (\$KV\.|\S*\.(CLAIMS\.UPDATE|KICK|CONSUMER\.CREATE\.DLV|STREAM\.(PURGE|UPDATE|SNAPSHOT|MSG\.DELETE)|delivery-admin))/m;
let left = Number(process.env.KILL_AFTER);

function countCalls(object, name, isWrite) {
  const usual = object[name];
  object[name] = function (...given) {
    const result = usual.apply(this, given);
    if (isWrite(...given) && --left === 0) process.kill(process.pid, 'SIGKILL');
    return result;
  };
}

const isInFolder = (...given) => given.some((each) => String(each).startsWith(process.env.KILL_FOLDER));
for (const name of ['renameSync', 'symlinkSync', 'rmSync']) countCalls(fs, name, isInFolder);
countCalls(Socket.prototype, 'write', (data) => WRITE.test(Buffer.from(data).toString('latin1')));
syncBuiltinESMExports();

// For NODE_OPTIONS=--require: kills a command right after its nth write (KILL_AFTER), to the broker or below KILL_FOLDER.
const fs = require('node:fs');
const { syncBuiltinESMExports } = require('node:module');
const { Socket } = require('node:net');

// The snapshots between the first and the last of a backup all run the same code.
const WRITE =
  /^H?PUB (\$KV\.|\S*\.(CLAIMS\.UPDATE|KICK|CONSUMER\.CREATE\.DLV|STREAM\.(PURGE|UPDATE|SNAPSHOT\.(INBOX|CHAT)|MSG\.DELETE)|delivery-admin))/m;
let left = Number(process.env.KILL_AFTER);

function countCalls(object, name, isWrite) {
  const usual = object[name];
  object[name] = function (...given) {
    const counts = isWrite(...given);
    const result = usual.apply(this, given);
    if (counts && --left === 0) process.kill(process.pid, 'SIGKILL');
    return result;
  };
}

const isInFolder = (...given) => given.some((each) => String(each).startsWith(process.env.KILL_FOLDER));
// To take or release a lock is no write of its own: a kill after the write under that lock leaves it behind too.
const isGuardOfLock = (path) => String(path).includes(`.${process.pid}-`);
countCalls(fs, 'renameSync', isInFolder);
countCalls(fs, 'rmSync', (path) => isInFolder(path) && fs.existsSync(path) && !isGuardOfLock(path));
countCalls(Socket.prototype, 'write', (data) => WRITE.test(Buffer.from(data).toString('latin1')));
syncBuiltinESMExports();

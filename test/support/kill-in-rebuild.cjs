// For NODE_OPTIONS=--require: kills `cotal up` at its first write to the broker that matches KILL_BEFORE, after one that matches KILL_ARMED.
const { Socket } = require('node:net');

let isArmed = false;
const usual = Socket.prototype.write;
Socket.prototype.write = function (data, ...rest) {
  const text = Buffer.from(data).toString('latin1');
  if (isArmed && new RegExp(process.env.KILL_BEFORE).test(text)) process.kill(process.pid, 'SIGKILL');
  isArmed ||= new RegExp(process.env.KILL_ARMED).test(text);
  return usual.call(this, data, ...rest);
};

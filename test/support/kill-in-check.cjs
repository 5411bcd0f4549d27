// For NODE_OPTIONS=--require: sends `cotal up` the signal KILL_WITH, right after its rename to a path that matches KILL_AFTER.
const fs = require('node:fs');
const { syncBuiltinESMExports } = require('node:module');

const usual = fs.renameSync;
fs.renameSync = (from, to) => {
  usual(from, to);
  if (new RegExp(process.env.KILL_AFTER).test(to)) process.kill(process.pid, process.env.KILL_WITH);
};
syncBuiltinESMExports();

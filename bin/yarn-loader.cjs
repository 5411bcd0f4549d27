// Is preloaded into the command's processes in Yarn's default layout, so that they start in the usual time.
//
// Yarn's module loader, which has a thread of its own, reads our package.json as text for each of our modules. Its patch
// of such reads calls itself until the stack overflows, and only then reads the file. Reading bytes avoids that patch.
const fs = require('node:fs');
const { isMainThread } = require('node:worker_threads');

if (!isMainThread) {
  const { readFileSync } = fs;
  fs.readFileSync = (file, options) =>
    options === 'utf8' ? readFileSync(file).toString() : readFileSync(file, options);
}

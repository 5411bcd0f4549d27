// Is loaded before an installed package's command, which runs on whatever Node.js the system has.
//
// It does the work of --disable-warning=ExperimentalWarning. An old Node.js would answer that flag with only "bad
// option", and to ask it for its version first would cost every command a second process.
const [major, minor] = process.versions.node.split('.').map(Number);

// These lack that flag, with which daemon and manager are started. Later ones that are not supported may still work.
if (major < 20 || (major === 20 && minor < 11) || (major === 21 && minor < 3)) {
  const needed = require('../package.json').engines.node.replace('>=', '');
  process.stderr.write(
    `✗ cotal needs Node.js ${needed} or later${major === 21 ? ' (of 21, at least 21.3)' : ''}, but ${process.execPath} is ${process.version}\n` +
      '  Nothing was started. Install a newer Node.js, and put it first on PATH.\n',
  );
  process.exit(1);
}

for (const print of process.listeners('warning')) {
  process.off('warning', print).on('warning', (warning) => {
    if (warning.name !== 'ExperimentalWarning') print(warning);
  });
}

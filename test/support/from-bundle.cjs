// A preload. In a test, half of what these commands cost is the loading of their modules, so this starts
// them as `bin/short.cjs` starts a short command. Their command lines stay as they are. Other programs that
// run from source get `resolve-once.ts`.
const { registerHooks } = require('node:module');
const { join } = require('node:path');
const { pathToFileURL } = require('node:url');

const COMMANDS = [
  'up',
  'deliver',
  'manager',
  'work',
  'mcp',
  'provider',
  'timer',
  'backup',
  'cluster',
  'hosted',
  'history',
  'answer',
  'listen',
  'session',
  'restore',
  'skip',
];
const ENTRY = join(__dirname, '../../src/cli/cotal.ts');
const SHORT = join(__dirname, '../../bin/short.cjs');

const [, main, command] = process.argv;
// Another preload may change a module, which a bundle would not see. That of `bin/cotal` does not.
const flags = `${process.env.NODE_OPTIONS} ${process.execArgv.join(' ')}`;
const preloads = flags.match(/(^| )(-r|--require|--import)\b(?!=\S*check-node\.cjs)/g);

if (main === ENTRY && COMMANDS.includes(command) && preloads?.length === 1) {
  process.argv.splice(2, 0, command);
  const hooks = registerHooks({
    resolve(specifier, context, next) {
      if (!specifier.endsWith('/cotal.ts')) return next(specifier, context);
      hooks.deregister();
      return { url: pathToFileURL(SHORT).href, shortCircuit: true };
    },
  });
} else if (process.execArgv.includes('--conditions=plane3-source') && !/short\.cjs$|\/vitest\//.test(main)) {
  require('./resolve-once.ts');
}

module.exports = { COMMANDS };

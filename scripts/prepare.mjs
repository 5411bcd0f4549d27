// npm's `prepare` step: builds the package when it is packed or installed from git. npm also runs this step for
// `npm ci` and `npm install` in a checkout, which runs from its source and needs no build.
import { execFileSync } from 'node:child_process';
import { existsSync, realpathSync } from 'node:fs';
import { delimiter, resolve } from 'node:path';

const { npm_command: command, npm_config_local_prefix: project } = process.env;
const isCheckout = project !== undefined && existsSync(project) && realpathSync(project) === process.cwd();

if (!isCheckout || ['pack', 'publish'].includes(command)) {
  // These options of the calling npm would keep ours from installing the compiler here.
  const inherited = /^(npm_config_(dry_run|global|location|prefix|omit)|NODE_ENV)$/i;
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !inherited.test(name)));
  env.PATH = [resolve('node_modules/.bin'), env.PATH].join(delimiter);
  const run = (program, ...args) => execFileSync(program, args, { env, stdio: ['ignore', 2, 2] });
  if (!existsSync('node_modules/.bin/tsc')) run('npm', 'install', '--no-save', '--ignore-scripts');
  run('node', 'scripts/build.mjs');
}

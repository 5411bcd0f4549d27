// npm's `prepare` step: builds the package when it is packed or installed from git. npm also runs this step for
// `npm ci` and `npm install` in a checkout, which runs from its source and needs no build.
//
// It is also the step `prepack`. To install from git, pnpm runs a plain `npm install`, and then `npm run prepack`.
import '../bin/check-node.cjs';
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, realpathSync } from 'node:fs';

const { npm_command: command, npm_config_local_prefix: project } = process.env;
const isCheckout = project !== undefined && existsSync(project) && realpathSync(project) === process.cwd();
const isPlainInstall =
  ['ci', 'install'].includes(command) &&
  !['PLANE3_BOOTSTRAP', 'npm_config_dry_run', 'npm_config_package_lock_only'].some((name) => process.env[name]);

// These options of the calling npm would keep ours from installing here.
const inherited = /^(npm_config_(dry_run|global|location|prefix|omit)|NODE_ENV)$/i;
const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !inherited.test(name)));
const options = { env, stdio: ['ignore', 2, 2] };

// Where npm runs `prepack` by itself, `prepare` follows and builds.
const builds =
  process.env.npm_lifecycle_event === 'prepack'
    ? [undefined, 'run', 'run-script'].includes(command)
    : !isCheckout || ['pack', 'publish'].includes(command);

if (builds) {
  if (!existsSync('node_modules/.bin/tsc')) execFileSync('npm', ['install', '--no-save', '--ignore-scripts'], options);
  execFileSync(process.execPath, ['scripts/build.mjs'], options);
} else if (isPlainInstall) {
  // Its failure is not one of the install: an install from git also passes here.
  spawnSync(process.execPath, ['scripts/bootstrap.mjs', '--installed'], options);
}

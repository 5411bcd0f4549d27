// Runs a command of this project from a fresh clone, with nothing prepared.
//
//   node scripts/bootstrap.mjs [--tools] <command> [arguments…]
//   node scripts/bootstrap.mjs --installed          after a plain "npm ci": takes that as the installation
//   node scripts/bootstrap.mjs --check              refuses if the lockfile names other libraries than are installed
//
// This is plain JavaScript without dependencies, because it runs before any are installed.
//   1. installs what running needs, if it is missing or differs from the lockfile;
//   2. puts back the development tools that were there before; with --tools, adds all of them (also tools/package.json);
//   3. runs the command with the installed tools first on PATH, forwards every signal, and exits like the command.
import '../bin/check-node.cjs';
import { spawn, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, readlinkSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { constants } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));
const modules = join(root, 'node_modules');
const stamps = { running: join(modules, '.plane3-lock'), tools: join(modules, '.plane3-tools') };
const installing = join(root, '.installing');
const firstOnPath = (folder) => ({ ...process.env, PATH: [folder, process.env.PATH].join(delimiter) });

const say = (text) => process.stderr.write(`• plane3: ${text}\n`);
const fingerprint = () =>
  createHash('sha256')
    .update(readFileSync(join(root, 'package-lock.json')))
    .digest('hex');
const has = (program) => existsSync(join(modules, '.bin', program));
const readJson = (path) => JSON.parse(readFileSync(join(root, path), 'utf8'));

/** The name of a library that is missing, or installed in another version than the lockfile names; undefined if there is none. */
function changedLibrary({ withTools }) {
  const changed = Object.entries(readJson('package-lock.json').packages).find(([path, library]) => {
    if (!path.includes('node_modules/') || library.link || (library.dev && !withTools)) return false;
    const manifest = join(path, 'package.json');
    if (existsSync(join(root, manifest))) return readJson(manifest).version !== library.version;
    // npm leaves out optional libraries that are for other platforms.
    return !library.optional && !library.devOptional;
  });
  return changed?.[0].split('node_modules/').at(-1);
}

/** The lockfile also changes with plane3's own version, which needs no installation. */
function installed(stamp) {
  if (!existsSync(stamp)) return false;
  if (readFileSync(stamp, 'utf8') === fingerprint()) return true;
  return changedLibrary({ withTools: stamp === stamps.tools }) === undefined;
}

function npm(args) {
  const quiet = ['--no-audit', '--no-fund', '--loglevel=error'];
  // On an older Node.js than the one that COTAL_NODEJS names, npm would skip optional packages.
  const withNode = process.env.COTAL_NODEJS ? firstOnPath(dirname(process.execPath)) : process.env;
  // The variable tells scripts/prepare.mjs that this script finishes the installation.
  const env = { ...withNode, PLANE3_BOOTSTRAP: '1' };
  const run = spawnSync('npm', [...args, ...quiet], { cwd: root, env, stdio: ['ignore', 'ignore', 2] });
  if (run.status === 0) return;
  process.stderr.write(
    `✗ plane3: "npm ${args.join(' ')}" failed (${run.error?.message ?? `exit ${run.status ?? run.signal}`}).\n` +
      '  Nothing was started. See the error above. If the network was the cause, run the command again.\n',
  );
  process.exit(1);
}

/**
 * Identifies a process by pid, boot and start time, because a pid is reused, at the latest after a reboot. The result
 * is another one once the process is gone.
 */
function processOf(pid) {
  if (!existsSync('/proc/self')) {
    const env = { ...process.env, LC_ALL: 'C', TZ: 'UTC' };
    return `${pid} ${spawnSync('ps', ['-o', 'lstart=', '-p', String(pid)], { env, encoding: 'utf8' }).stdout?.trim()}`;
  }
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    const ticks = stat.slice(stat.lastIndexOf(')') + 2).split(' ')[19];
    return `${pid} ${readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()} ${ticks}`;
  } catch {
    return undefined;
  }
}

function isInstalling() {
  try {
    const holder = readlinkSync(installing);
    return processOf(holder.split(' ')[0]) === holder;
  } catch (error) {
    // The lock was released just now: report it as held, so that the caller tries again.
    return error.code === 'ENOENT';
  }
}

function refuseUnwritable(code) {
  const uid = process.geteuid();
  process.stderr.write(
    `✗ plane3: its dependencies have to be installed in ${root}, where uid ${uid} may not write (${code}).\n` +
      `  Nothing was started. Run "node scripts/bootstrap.mjs${asksForTools ? ' --tools' : ''}" there once as its owner, or have root run "chown -R ${uid}" on it.\n`,
  );
  process.exit(1);
}

/**
 * Allows only one installer at a time. A second one waits for the first, or takes over if that one died. The lock is a
 * symbolic link whose target names its holder, because a power cut may leave an empty file.
 */
function withInstallLock(work) {
  for (;;) {
    try {
      symlinkSync(processOf(process.pid), installing);
      break;
    } catch (error) {
      if (['EACCES', 'EPERM', 'EROFS'].includes(error.code)) refuseUnwritable(error.code);
      if (error.code !== 'EEXIST') throw error;
      if (isInstalling()) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 250);
      else rmSync(installing, { recursive: true, force: true });
    }
  }
  const release = () => rmSync(installing, { recursive: true, force: true });
  process.once('exit', release);
  work();
  release();
}

function markInstalled(stamp) {
  // npm does not sync to disk. Without this, the stamp could survive a power cut that left installed files empty.
  if (spawnSync('sync', ['-f', modules]).status !== 0) spawnSync('sync');
  writeFileSync(stamp, fingerprint());
}

function install(stamp, what, args) {
  if (installed(stamp)) return;
  say(`installing ${what} …`);
  npm([...args, '--workspaces', '--include-workspace-root']);
  markInstalled(stamp);
}

// Unlike `ci`, `install` leaves the files of a running mesh alone.
const ADD_DEVELOPMENT = ['install', '--no-save', '--include=dev'];

const asksForTools = process.argv[2] === '--tools';
const [command, ...args] = process.argv.slice(asksForTools ? 3 : 2);

if (command === '--installed') {
  // `npm ci --omit=dev` leaves out esbuild, which a clone needs to bundle the short commands.
  if (has('esbuild')) withInstallLock(() => markInstalled(stamps.running));
  process.exit(0);
}

if (command === '--check') {
  const library = changedLibrary({ withTools: false });
  if (library === undefined) process.exit(0);
  process.stderr.write(
    `✗ plane3: its libraries have changed since they were installed in ${root}, for example ${library}.\n` +
      '  Nothing was started. Stop what runs from that folder, and run "node scripts/bootstrap.mjs" there once as its owner.\n',
  );
  process.exit(1);
}

if (!installed(stamps.running) || (asksForTools && !installed(stamps.tools))) {
  withInstallLock(() => {
    const wantsTools = asksForTools || existsSync(stamps.tools) || has('wrangler');
    const hadRootTools = has('vitest');
    install(stamps.running, 'dependencies', ['ci', '--omit=dev']);
    if (wantsTools) install(stamps.tools, 'the development tools', ADD_DEVELOPMENT);
    else if (hadRootTools && !has('vitest')) npm(ADD_DEVELOPMENT);
  });
}

if (command !== undefined) {
  const child = spawn(command, args, { env: firstOnPath(join(modules, '.bin')), stdio: 'inherit' });
  const signals = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGUSR1', 'SIGUSR2'];
  // A terminal sends SIGINT and SIGHUP to the whole process group. The child already has them and must not get them
  // twice.
  const groupSignal = (signal) => process.stdin.isTTY && (signal === 'SIGINT' || signal === 'SIGHUP');
  for (const signal of signals) process.on(signal, () => groupSignal(signal) || child.kill(signal));
  child.once('error', (error) => {
    process.stderr.write(`✗ plane3: cannot run ${command}: ${error.message}\n`);
    process.exit(127);
  });
  child.once('exit', (code, signal) => process.exit(signal === null ? code : 128 + constants.signals[signal]));
}

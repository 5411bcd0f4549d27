/**
 * Builds deploy/Dockerfile without an engine or a registry of images: with buildah, on a base from mmdebstrap that has this
 * machine's mirror, Node.js and npm. The base is kept in ~/.cache/plane3/image; delete it to build anew.
 */
import { cpSync, globSync, mkdirSync, readFileSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { mirrorIn } from '../../src/services/local/broker/nats-debian.ts';
import { Run } from './container.ts';

const CACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'plane3', 'image');
const SUITE = 'bookworm';
const BASE = `localhost/plane3-base:${SUITE}-${process.version}`;
const IMAGE = 'localhost/plane3';
const AUTHORITIES = '/etc/ssl/certs/ca-certificates.crt';

const run = async (...words: string[]) => (await new Run(words).succeeded()).trim();
const buildah = (...words: string[]) =>
  run('buildah', '--root', join(CACHE, 'storage'), '--runroot', join(CACHE, 'run'), ...words);

async function buildBase() {
  const sources = globSync(['/etc/apt/sources.list', '/etc/apt/sources.list.d/*']);
  const mirror = mirrorIn(sources.map((path) => readFileSync(path, 'utf8')));
  if (mirror === undefined) throw new Error("apt's sources name no Debian mirror");
  const container = await buildah('from', 'scratch');
  const root = await buildah('mount', container);
  // Such as a proxy that the mirror needs. Like the options of dpkg, they stay in the base.
  const settings = (await run('apt-config', 'dump', 'Acquire'))
    .split('\n')
    .filter((line) => !line.includes('IndexTargets'));
  const aptOptions = join(CACHE, 'apt.conf');
  writeFileSync(aptOptions, `${settings.join('\n')}\n`);
  const options = [
    '--variant=minbase',
    // Node.js needs this library.
    '--include=libatomic1',
    `--aptopt=${aptOptions}`,
    // The folder is thrown away if this fails, so dpkg need not sync each file.
    '--dpkgopt=force-unsafe-io',
  ];
  await run('unshare', '--mount', 'mmdebstrap', ...options, SUITE, root, mirror);
  // Debian's slim images lack these too.
  for (const name of ['doc', 'info', 'locale']) rmSync(join(root, 'usr/share', name), { recursive: true });

  const npm = resolve(realpathSync(await run('sh', '-c', 'command -v npm')), '../..');
  cpSync(npm, join(root, 'usr/local/lib/node_modules/npm'), { recursive: true });
  symlinkSync('../lib/node_modules/npm/bin/npm-cli.js', join(root, 'usr/local/bin/npm'));
  cpSync(process.execPath, join(root, 'usr/local/bin/node'));
  cpSync(AUTHORITIES, join(root, 'usr/local/share/authorities.pem'));
  const env = [
    'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
    'NODE_EXTRA_CA_CERTS=/usr/local/share/authorities.pem',
    // At Go's default, tsc spends a third of its time collecting garbage. The image does not keep this.
    'GOGC=400',
    `npm_config_registry=${await run('npm', 'config', 'get', 'registry')}`,
  ];
  await buildah('config', ...env.flatMap((each) => ['--env', each]), container);
  await buildah('commit', '--rm', '--format', 'docker', container, BASE);
}

/** The checkout as a clone with umask 027 and CRLF in its scripts would be. */
async function awkwardClone() {
  const clone = join(CACHE, 'clone');
  rmSync(clone, { recursive: true, force: true });
  const names = readFileSync('.dockerignore', 'utf8').match(/(?<=^!).*/gm);
  for (const name of ['.dockerignore', ...names]) cpSync(name, join(clone, name), { recursive: true });
  await run('sed', '-i', 's/$/\\r/', join(clone, 'bin/cotal'), ...globSync(join(clone, 'deploy/*.sh')));
  await run('chmod', '-R', 'o=', clone);
  return clone;
}

/** The files of the image, and its settings in Docker's format. */
export async function buildImage() {
  mkdirSync(CACHE, { recursive: true });
  await buildah('rm', '--all');
  if (!(await buildah('images', '--format', '{{.Name}}:{{.Tag}}')).includes(BASE)) await buildBase();
  const clone = await awkwardClone();
  await buildah(
    ...['bud', '--isolation', 'chroot', '--format', 'docker', '--pull-never', '--unsetenv', 'GOGC'],
    // The makers' site is not asked, so the build falls back on Debian's nats-server.
    ...['--add-host', 'github.com:127.0.0.1'],
    ...['--build-arg', `BASE=${BASE}`, '--file', 'deploy/Dockerfile', '--tag', IMAGE, clone],
  );
  await buildah('rmi', '--prune');
  const container = await buildah('from', '--pull-never', IMAGE);
  return {
    root: await buildah('mount', container),
    config: JSON.parse(await buildah('inspect', '--type', 'image', IMAGE)).Docker.config,
    remove: () => buildah('rm', '--all'),
  };
}

/**
 * Finds a nats-server for this machine, or downloads one. It looks in these sources, in this order:
 *
 *   env      COTAL_NATS_SERVER; if that one cannot be used, the search fails
 *   path     `nats-server` on PATH
 *   home     what an earlier download left in `<COTAL_HOME>/bin`
 *   release  the official release for this platform, checked against its SHA256SUMS
 *   debian   on Debian, the testing suite of the machine's own mirror, without changing the system
 *
 * The first binary that is recent enough wins. If nothing is found, the error lists everything that was tried.
 */
import { execFile } from 'node:child_process';
import { accessSync, constants } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { messageOf, Plane3Error } from '../../../domain/errors/catalogue.ts';
import { isAtLeast, NATS_SERVER_NEED, readServerVersion } from '../../../domain/launcher/versions.ts';
import { fetchFromDebian } from './nats-debian.ts';
import { fetchRelease } from './nats-release.ts';

const SOURCES = ['env', 'path', 'home', 'release', 'debian'] as const;
export type BinarySource = (typeof SOURCES)[number];
export interface NatsServer {
  /** Absolute path of the executable. */
  readonly path: string;
  /** `major.minor.patch`, as reported by the binary. */
  readonly version: string;
  readonly source: BinarySource;
}

export interface SearchOptions {
  /** Look only in these sources. */
  readonly sources?: readonly BinarySource[];
  /** Called with a short line for each step that takes time. The caller prints it on stderr. */
  readonly progress?: (line: string) => void;
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** Base URL of the releases: `<releases>/v<version>/<file>`. */
  readonly releases?: string;
  /** The oldest version to take, if the oldest supported one will not do. It does not apply to COTAL_NATS_SERVER. */
  readonly need?: string;
}

const FETCHED = { release: 'nats-server-release', debian: 'nats-server-debian' } as const;
const run = promisify(execFile);

/** Folder of this user's data on this machine: COTAL_HOME, or `~/.cotal`. */
export const cotalHome = (env: SearchOptions['env'] = process.env): string =>
  env?.COTAL_HOME === undefined || env.COTAL_HOME === '' ? join(userHome(), '.cotal') : env.COTAL_HOME;

/** A user without HOME and without an entry in /etc/passwd has `/`, as container engines set it. */
function userHome(): string {
  try {
    return homedir() || '/';
  } catch {
    return '/';
  }
}

type Source = { candidates: string[] } | { fetch: (into: string) => Promise<void>; into: string };

/**
 * @throws Plane3Error `broker.binary-unusable` or `broker.binary-too-old` for the binary in COTAL_NATS_SERVER,
 *   `broker.no-binary` with everything that was tried if no source has a suitable one.
 */
export async function findNatsServer(options: SearchOptions = {}): Promise<NatsServer> {
  const env = options.env ?? process.env;
  const progress = options.progress ?? (() => {});
  const bin = join(cotalHome(env), 'bin');
  const { releases: release, need = NATS_SERVER_NEED } = options;
  const finders: Record<BinarySource, () => Source> = {
    env: () => ({ candidates: env.COTAL_NATS_SERVER ? [env.COTAL_NATS_SERVER] : [] }),
    path: () => ({ candidates: onPath(env.PATH ?? '') }),
    home: () => ({
      candidates: ['nats-server', FETCHED.release, FETCHED.debian].map((name) => join(bin, name)).filter(isExecutable),
    }),
    release: () => ({
      into: join(bin, FETCHED.release),
      fetch: (into) => fetchRelease({ into, progress, ...(release === undefined ? {} : { releases: release }) }),
    }),
    debian: () => ({ into: join(bin, FETCHED.debian), fetch: (into) => fetchFromDebian({ into, progress }) }),
  };
  const tried: string[] = [];

  /** The binary at this path if it ends the search. Otherwise it is added to `tried`. */
  const consider = async (path: string, source: BinarySource): Promise<NatsServer | undefined> => {
    const { version, reason } = await versionOf(path);
    const oldest = source === 'env' ? NATS_SERVER_NEED : need;
    if (version !== undefined && isAtLeast(version, oldest)) return { path, version, source };
    if (source !== 'env') tried.push(`${source} (${path}: ${version === undefined ? reason : `${version}, too old`})`);
    else if (version === undefined) throw new Plane3Error('broker.binary-unusable', { path, reason });
    else throw new Plane3Error('broker.binary-too-old', { path, version, need: NATS_SERVER_NEED });
    return undefined;
  };

  for (const source of options.sources ?? SOURCES) {
    const found = finders[source]();
    if ('candidates' in found) {
      if (found.candidates.length === 0) tried.push(`${source} (nothing there)`);
      for (const path of found.candidates) {
        const found = await consider(path, source);
        if (found !== undefined) return found;
      }
      continue;
    }
    try {
      await found.fetch(found.into);
      const fetched = await consider(found.into, source);
      if (fetched !== undefined) return fetched;
    } catch (error) {
      tried.push(`${source} (${messageOf(error)})`);
    }
  }
  throw new Plane3Error('broker.no-binary', { need, tried: tried.join('; ') });
}

/** Asks a binary for its version. `reason` says why there is none. */
async function versionOf(path: string): Promise<{ version?: string; reason: string }> {
  try {
    const { stdout, stderr } = await run(path, ['--version'], { timeout: 10_000 });
    const version = readServerVersion(`${stdout}\n${stderr}`);
    return version === undefined ? { reason: 'it is another program' } : { version, reason: '' };
  } catch (error) {
    const { code, signal } = error as { code?: string | number; signal?: string | null };
    if (code === 'ENOENT') return { reason: 'no such file' };
    if (code === 'EACCES') return { reason: 'not executable' };
    return { reason: `"--version" failed (${signal ?? code ?? String(error)})` };
  }
}

const onPath = (path: string): string[] =>
  path
    .split(delimiter)
    .filter((folder) => folder !== '')
    .map((folder) => join(folder, 'nats-server'))
    .filter(isExecutable);

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

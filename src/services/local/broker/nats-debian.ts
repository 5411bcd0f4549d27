/**
 * Downloads nats-server from Debian's testing suite without changing the system. apt uses private lists, a private
 * status file and a private cache. It needs no root and verifies signatures with the archive keyring. The mirror is the
 * one in this machine's apt sources. The suite is not named by its code name, so that it stays right after a release.
 */
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { namesIn, writeAtomic } from '../workspace/files.ts';

const KEYRING = '/usr/share/keyrings/debian-archive-keyring.gpg';
const SOURCES = '/etc/apt/sources.list';
const SUITE = 'testing';
const run = promisify(execFile);

export interface DebianRequest {
  /** Path for the executable, which is written atomically. */
  readonly into: string;
  readonly progress: (line: string) => void;
}

/** @throws Error saying what failed: this is not Debian, no mirror, no keyring, or apt's own message. */
export async function fetchFromDebian({ into, progress }: DebianRequest): Promise<void> {
  if (!/^ID=debian$/m.test(readIfThere('/etc/os-release'))) throw new Error('this is not a Debian system');
  if (!existsSync(KEYRING)) throw new Error('the archive keyring is not installed');
  const further = namesIn(`${SOURCES}.d`).map((name) => join(`${SOURCES}.d`, name));
  const named = (ending: string) => further.filter((path) => path.endsWith(ending));
  const mirror = mirrorIn([...named('.sources'), SOURCES, ...named('.list')].map(readIfThere));
  if (mirror === undefined) throw new Error('no Debian mirror in the sources of this machine');

  mkdirSync(dirname(into), { recursive: true });
  const work = mkdtempSync(join(dirname(into), '.debian-'));
  try {
    const inside = (...parts: string[]) => join(work, ...parts);
    mkdirSync(inside('lists', 'partial'), { recursive: true });
    mkdirSync(inside('cache', 'archives', 'partial'), { recursive: true });
    writeFileSync(inside('status'), '');
    writeFileSync(inside('sources.list'), `deb [signed-by=${KEYRING}] ${mirror} ${SUITE} main\n`);
    const options = {
      'Dir::Etc::sourcelist': inside('sources.list'),
      'Dir::Etc::sourceparts': '/dev/null',
      'Dir::State::Lists': inside('lists'),
      'Dir::State::status': inside('status'),
      'Dir::Cache': inside('cache'),
      'APT::Sandbox::User': '',
      'Acquire::Languages': 'none',
    };
    const apt = (...args: string[]) =>
      run('apt-get', [...Object.entries(options).flatMap(([key, value]) => ['-o', `${key}=${value}`]), ...args], {
        cwd: work,
        timeout: 300_000,
        env: { ...process.env, LC_ALL: 'C' },
      });
    progress("reading the package list of Debian's testing suite");
    await apt('update');
    progress("downloading nats-server from Debian's testing suite");
    await apt('download', 'nats-server');
    const archive = readdirSync(work).find((name) => /^nats-server_.*\.deb$/.test(name));
    if (archive === undefined) throw new Error('apt-get downloaded nothing');
    await run('dpkg-deb', ['-x', inside(archive), inside('unpacked')]);
    const binary = ['sbin', 'bin'].map((folder) => inside('unpacked', 'usr', folder, 'nats-server')).find(existsSync);
    if (binary === undefined) throw new Error(`${archive} has no nats-server in it`);
    writeAtomic(into, readFileSync(binary), 0o755);
    progress('nats-server is ready');
  } catch (error) {
    throw new Error(lastLineOf(error));
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

/**
 * Finds the Debian mirror in the texts of apt's sources files, in either format. Skips the security archive, whose
 * testing suite is of no use here, and the sources of other distributions and vendors.
 */
export function mirrorIn(sources: readonly string[]): string | undefined {
  const uris = sources.flatMap((text) => [
    ...[...text.matchAll(/^URIs:\s*(.+)$/gim)].flatMap((match) => (match[1] ?? '').trim().split(/\s+/)),
    ...[...text.matchAll(/^deb\s+(?:\[[^\]]*\]\s+)?(\S+)/gm)].map((match) => match[1] ?? ''),
  ]);
  return uris.find((uri) => /^(https?|mirror\+\w+|file|copy):.*\/debian\/?$/.test(uri));
}

const readIfThere = (path: string): string => (existsSync(path) ? readFileSync(path, 'utf8') : '');

function lastLineOf(error: unknown): string {
  const { stderr, message } = error as { stderr?: string; message?: string };
  const lines = (stderr ?? '').split('\n').filter((line) => line.trim() !== '');
  return lines.at(-1) ?? message ?? String(error);
}

import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { setTimeout as pause } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { NATS_SERVER_RELEASE as RELEASE } from '../../../src/domain/launcher/versions.ts';
import { findNatsServer, type SearchOptions } from '../../../src/services/local/broker/nats-binary.ts';
import { mirrorIn } from '../../../src/services/local/broker/nats-debian.ts';
import { fakeServerIn, releaseFilesIn, serveRelease } from '../../support/release-server.ts';

let home: string;

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'plane3-binary-'));
});
afterEach(() => {
  rmSync(home, { recursive: true, force: true });
});

const fakeServer = (folder: string, version: string, says?: string) => fakeServerIn(join(home, folder), version, says);
const releaseFiles = (version?: string) => releaseFilesIn(home, version);

const search = (options: SearchOptions, env: Record<string, string> = {}) =>
  findNatsServer({
    env: { COTAL_HOME: home, PATH: '', ...env },
    sources: ['env', 'path', 'home', 'release'],
    ...options,
  });

describe('the search for a nats-server', () => {
  it('the nats-server search prefers the binary that COTAL_NATS_SERVER names', async () => {
    const path = fakeServer('own', '2.15.1');
    expect(await search({}, { COTAL_NATS_SERVER: path })).toEqual({ path, version: '2.15.1', source: 'env' });
  });

  it('the nats-server search fails, naming the version, when COTAL_NATS_SERVER is too old', async () => {
    const path = fakeServer('own', '2.15.0');
    await expect(search({}, { COTAL_NATS_SERVER: path })).rejects.toThrow(
      `COTAL_NATS_SERVER is ${path}, which is nats-server 2.15.0; at least 2.15.1 is required`,
    );
  });

  it.each([
    ['that is missing', 'no such file', undefined],
    ['that is another program', 'it is another program', 'hello'],
  ])('the nats-server search refuses a COTAL_NATS_SERVER %s', async (_, reason, says) => {
    const path = says === undefined ? join(home, 'absent') : fakeServer('own', '', says);
    await expect(search({}, { COTAL_NATS_SERVER: path })).rejects.toThrow(reason);
  });

  it('the nats-server search skips a binary on PATH that is too old and takes the next', async () => {
    fakeServer('old', '2.9.25');
    const path = fakeServer('new', RELEASE);
    const found = await search({ sources: ['path'] }, { PATH: `${join(home, 'old')}:${join(home, 'new')}` });
    expect(found).toEqual({ path, version: RELEASE, source: 'path' });
  });

  it('a failed nats-server search names the binary that was too old', async () => {
    const path = fakeServer('old', '2.9.25');
    await expect(search({ sources: ['path'] }, { PATH: join(home, 'old') })).rejects.toThrow(
      `tried: path (${path}: 2.9.25, too old)`,
    );
  });

  it('a failed nats-server search lists every source that it tried', async () => {
    const releases = await serveRelease({});
    const failure = await search({ releases }).catch((error: Error) => error.message);
    for (const place of ['env (', 'path (', 'home (', 'release (SHA256SUMS']) {
      expect(failure).toContain(place);
    }
  });

  it('the nats-server search downloads a release with a matching checksum, and later finds it in COTAL_HOME', async () => {
    const { name, archive, sha } = releaseFiles();
    const releases = await serveRelease({ SHA256SUMS: `${sha}  ${name}\n`, [name]: archive });
    const lines: string[] = [];
    const fetched = await search({ sources: ['release'], releases, progress: (line) => lines.push(line) });
    expect(fetched).toEqual({
      path: join(home, 'bin', 'nats-server-release'),
      version: RELEASE,
      source: 'release',
    });
    expect(lines[0]).toContain('downloading nats-server');
    expect((await search({ sources: ['home'] })).path).toBe(fetched.path);
  });

  it.each([
    ['uses the proxy in HTTP_PROXY', { HTTP_PROXY: 'http://PROXY' }, true],
    ['uses a proxy that all_proxy names without a scheme', { all_proxy: 'PROXY' }, true],
    ['ignores a SOCKS proxy in ALL_PROXY', { ALL_PROXY: 'socks5h://PROXY' }, false],
    [
      'bypasses the proxy for a host in NO_PROXY',
      { http_proxy: 'http://PROXY', NO_PROXY: 'example.com, 127.0.0.1' },
      false,
    ],
  ])('the nats-server download %s', async (_, variables, isProxied) => {
    const { name, archive, sha } = releaseFiles();
    const releases = await serveRelease({ SHA256SUMS: `${sha}  ${name}\n`, [name]: archive });
    const tunnels = [];
    const proxy = createServer().on('connect', ({ url }, socket) => {
      tunnels.push(`http://${url}`);
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      pipeline(socket, connect(Number(new URL(releases).port), '127.0.0.1'), socket, () => {});
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void proxy.close());
    onTestFinished(() => void vi.unstubAllEnvs());
    for (const key of Object.keys(process.env).filter((key) => /_proxy$/i.test(key))) vi.stubEnv(key, undefined);
    for (const [key, value] of Object.entries(variables)) {
      vi.stubEnv(key, value.replace('PROXY', `127.0.0.1:${proxy.address().port}`));
    }
    expect((await search({ sources: ['release'], releases })).source).toBe('release');
    expect(tunnels).toEqual(isProxied ? [releases, releases] : []);
  });

  it('the nats-server search prefers a download to older installed binaries, and downloads only once', async () => {
    fakeServer('old', '2.15.0');
    fakeServer('bin', '2.14.0');
    const { name, archive, sha } = releaseFiles();
    const releases = await serveRelease({ SHA256SUMS: `${sha}  ${name}\n`, [name]: archive });
    const env = { PATH: join(home, 'old') };
    expect(await search({ releases }, env)).toMatchObject({ version: RELEASE, source: 'release' });
    expect(await search({ releases }, env)).toMatchObject({ version: RELEASE, source: 'home' });
  });

  it('when the download fails, the nats-server search takes no older binary', async () => {
    fakeServer('bin', '2.14.3');
    const options = { releases: await serveRelease({}) };
    await expect(search(options)).rejects.toThrow(/2\.14\.3, too old.*SHA256SUMS could not be downloaded: answer 404/);
  });

  it('the nats-server search keeps an earlier download of 2.15.1, although it would download 2.15.4', async () => {
    const path = fakeServer('bin', '2.15.1');
    expect([RELEASE, await search({})]).toEqual(['2.15.4', { path, version: '2.15.1', source: 'home' }]);
  });

  it('with a higher need, the nats-server search replaces an earlier download, but takes COTAL_NATS_SERVER', async () => {
    const older = fakeServer('bin', '2.15.3');
    const { name, archive, sha } = releaseFiles();
    const options = {
      need: '2.15.4',
      releases: await serveRelease({ SHA256SUMS: `${sha}  ${name}\n`, [name]: archive }),
    };
    expect(await search(options)).toMatchObject({ version: RELEASE, source: 'release' });
    expect(await search(options, { COTAL_NATS_SERVER: older })).toMatchObject({ version: '2.15.3', source: 'env' });
  });

  it('the nats-server search asks the makers first, waits for a slow download, and turns to Debian after silence', async () => {
    const { name, archive, sha } = releaseFiles();
    const site = createServer(async ({ url }, answer) => {
      const [, manner, , file] = url.split('/');
      if (manner === 'silent') return;
      if (file === 'SHA256SUMS') return answer.end(`${sha}  ${name}\n`);
      answer.write(archive.subarray(0, 1));
      if (manner === 'stalled') return;
      // Longer than the 10 s of silence.
      for (let at = 1; at < 25; at++) answer.write(await pause(500, archive.subarray(at, at + 1)));
      answer.end(archive.subarray(25));
    });
    await once(site.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void site.close());
    // Debian's mirror is not asked.
    mkdirSync(join(home, 'path'));
    writeFileSync(join(home, 'path', 'apt-get'), '#!/bin/sh\nexit 100\n', { mode: 0o755 });
    vi.stubEnv('PATH', `${join(home, 'path')}:${process.env.PATH}`);
    onTestFinished(() => void vi.unstubAllEnvs());
    const [slow, silent, stalled] = await Promise.all(
      ['slow', 'silent', 'stalled'].map((manner) =>
        findNatsServer({
          env: { COTAL_HOME: join(home, manner) },
          releases: `http://127.0.0.1:${site.address().port}/${manner}`,
        }).catch(({ message }) => message),
      ),
    );
    expect(slow).toMatchObject({ version: '2.15.4', source: 'release' });
    expect(silent).toMatch(/release \(SHA256SUMS could not be downloaded: nothing came for 10 s\); debian \(/);
    expect(stalled).toMatch(/\.tar\.gz could not be downloaded: nothing came for 10 s\); debian \(/);
  });

  it.each([
    ['differs', (name: string) => `${'0'.repeat(64)}  ${name}\n`, 'the release says 000'],
    ['is missing', () => `${'0'.repeat(64)}  something-else\n`, 'has no line for'],
  ])('the nats-server download keeps no file when the checksum %s', async (_, sums, reason) => {
    const { name, archive } = releaseFiles();
    const releases = await serveRelease({ SHA256SUMS: sums(name), [name]: archive });
    await expect(search({ sources: ['release'], releases })).rejects.toThrow(reason);
    expect(existsSync(join(home, 'bin')) ? readdirSync(join(home, 'bin')) : []).toEqual([]);
  });
});

describe('the Debian mirror of the machine', () => {
  it.each([
    [
      'finds the mirror in a one-line apt source',
      'deb [signed-by=/k.gpg] http://mirror.test/debian bookworm main',
      'http://mirror.test/debian',
    ],
    [
      'finds the mirror in a deb822 apt source',
      'Types: deb\nURIs: https://mirror.test/debian/\nSuites: bookworm',
      'https://mirror.test/debian/',
    ],
    ['ignores an apt source that is commented out', '# deb http://mirror.test/debian bookworm main', undefined],
    ['ignores the apt source of the security archive', 'URIs: http://mirror.test/debian-security', undefined],
    ['ignores a third-party apt source', 'deb http://vendor.test/apt stable main', undefined],
  ])('the Debian mirror lookup %s', (_, text, expected) => {
    expect(mirrorIn(['', text])).toBe(expected);
  });
});

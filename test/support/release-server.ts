/** Made-up releases of nats-server, and a server on loopback to download them from. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { NATS_SERVER_RELEASE as RELEASE } from '../../src/domain/launcher/versions.ts';

/** A program that says it is nats-server of this version. */
export function fakeServerIn(folder: string, version: string, says = `nats-server: v${version}`): string {
  const path = join(folder, 'nats-server');
  mkdirSync(folder, { recursive: true });
  writeFileSync(path, `#!/bin/sh\necho '${says}'\n`, { mode: 0o755 });
  return path;
}

/** Serves these files under the release's path on a free loopback port, until the test ends. */
export async function serveRelease(files: Record<string, Uint8Array | string>): Promise<string> {
  const server = createServer((request, response) => {
    const file = files[(request.url ?? '').replace(`/v${RELEASE}/`, '')];
    response.writeHead(file === undefined ? 404 : 200).end(file);
  });
  onTestFinished(() => void server.close());
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

export function releaseFilesIn(folder: string, version = RELEASE): { name: string; archive: Buffer; sha: string } {
  const arch = { x64: 'amd64', arm64: 'arm64' }[process.arch as 'x64' | 'arm64'];
  const name = `nats-server-v${RELEASE}-${process.platform}-${arch}`;
  fakeServerIn(join(folder, name), version);
  execFileSync('tar', ['-czf', 'archive.tgz', name], { cwd: folder });
  const archive = readFileSync(join(folder, 'archive.tgz'));
  return { name: `${name}.tar.gz`, archive, sha: createHash('sha256').update(archive).digest('hex') };
}

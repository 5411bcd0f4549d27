/** A mesh whose broker has other options than plane3 sets, as an operator's own broker may have. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished, vi } from 'vitest';
import { findNatsServer } from '../../src/services/local/broker/nats-binary.ts';
import { type Mesh, startMesh } from './mesh.ts';

/** `options` are added at the end of the server's configuration, where they replace earlier ones. The mesh ends with the test. */
export async function startMeshWith(options: object): Promise<Mesh> {
  const { path } = await findNatsServer();
  const folder = mkdtempSync(join(tmpdir(), 'plane3-options-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const wrapper = join(folder, 'nats-server');
  const line = JSON.stringify({ debug: false, ...options }).slice(1, -1);
  writeFileSync(wrapper, `#!/bin/sh\n[ "$1" = -c ] && sed -i '$i ${line},' "$2"\nexec '${path}' "$@"\n`, {
    mode: 0o755,
  });
  vi.stubEnv('COTAL_NATS_SERVER', wrapper);
  const mesh = await startMesh().finally(() => vi.unstubAllEnvs());
  onTestFinished(() => mesh.dispose());
  return mesh;
}

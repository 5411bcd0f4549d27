/** The broker waits for the login of a busy program. `cluster.test.ts` has the same for a cluster's node. */
import { expect, it, onTestFinished } from 'vitest';
import { connectAgent } from '../../../src/client/client.ts';
import { credsText } from '../../../src/services/credential.ts';
import { whileBusy } from '../../support/busy-dial.ts';
import { startMesh } from '../../support/mesh.ts';

it.each([false, true])('a program that is busy for 3 s during its first dial connects (TLS: %s)', async (tls) => {
  const mesh = await startMesh({ tls });
  onTestFinished(() => mesh.dispose());
  const { credential } = await mesh.addAgent({ name: 'ann', read: ['team'] });
  const trust = tls && { tls: { caFile: mesh.tls.certFile } };
  const options = { url: mesh.url, creds: credsText(credential), timeoutMs: 30_000, ...trust };
  const connecting = whileBusy(() => connectAgent(options));
  await expect(connecting).resolves.toMatchObject({ principal: 'local.ann' });
  await (await connecting).close();
});

/**
 * A server that loads the agents' account admits connections before the account's imports work. Here the account's JWT lacks
 * an import, and gets it while the first "no responders" is on its way to the client.
 */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { connectAgent } from '../../../src/client/client.ts';
import { credsText, signJwt } from '../../../src/services/credential.ts';
import { pushAccounts } from '../../../src/services/nats/system/claims.ts';
import { type InProcess, startInProcess } from '../../support/delivery/daemon.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';

let mesh: Mesh;
let daemon: InProcess;
let creds: string;
let pushes = 0;

beforeAll(async () => {
  mesh = await startMesh();
  daemon = await startInProcess(mesh);
  creds = credsText((await mesh.addAgent({ name: 'ann', read: ['team'], post: ['team'] })).credential);
});
afterAll(async () => {
  await daemon.stop();
  await mesh.dispose();
});

async function importAll(except?: RegExp) {
  const claims = JSON.parse(Buffer.from(mesh.keys.accountJwt.split('.')[1], 'base64url').toString());
  claims.nats.imports = claims.nats.imports.filter(({ subject }) => !except?.test(subject));
  pushes++;
  const accountJwt = signJwt({ ...claims, iat: claims.iat + pushes, jti: `${pushes}` }, mesh.operator.operator);
  expect(await pushAccounts(await mesh.connect('claims'), { accountJwt })).toEqual({ kind: 'accepted' });
}

async function lineWithLate(service: RegExp) {
  await importAll(service);
  const line = { url: '', wasMissed: false };
  const proxy = createServer((client) => {
    const broker = connect(Number(new URL(mesh.url).port), '127.0.0.1');
    client.on('error', () => broker.destroy()).pipe(broker);
    broker.on('error', () => client.destroy());
    broker.on('data', async (chunk) => {
      broker.pause();
      if (chunk.includes('NATS/1.0 503')) {
        line.wasMissed = true;
        await importAll();
      }
      client.write(chunk);
      broker.resume();
    });
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void proxy.close());
  line.url = `nats://127.0.0.1:${proxy.address().port}`;
  return line;
}

it.each([
  ['its consumer', /CONSUMER\.INFO/],
  ['the lease', /DIRECT\.GET/],
  ['the daemon', /ctl\.delivery/],
])('an agent connects, posts and asks without a warning, though the import for %s comes late', async (_, service) => {
  const line = await lineWithLate(service);
  const told = [];
  const journal = { tell: (event) => told.push(event) };
  const agent = await connectAgent({ url: line.url, creds, journal, timeoutMs: 60_000 });
  onTestFinished(() => agent.close());
  expect(await agent.pendingCount()).toMatchObject({ pending: 0 });
  expect(await agent.post({ channel: 'team', text: 'hello' })).toMatchObject({ duplicate: false });
  expect([line.wasMissed, told]).toEqual([true, []]);
});

it('an import that never comes is an error', async () => {
  await importAll(/\.chat\.|ctl\.delivery/);
  const agent = await connectAgent({ url: mesh.url, creds });
  onTestFinished(() => agent.close());
  await expect(agent.pendingCount()).rejects.toMatchObject({ code: 'rail.silent' });
  await expect(agent.post({ channel: 'team', text: 'hello' })).rejects.toMatchObject({ code: 'post.unanswered' });
  await importAll(/CONSUMER\.INFO/);
  await expect(connectAgent({ url: mesh.url, creds })).rejects.toMatchObject({ code: 'client.no-durable' });
});

/** One server of three that says nothing: as long as the others know of it, nothing follows from who is missing. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { accountOf } from '../../../src/domain/auth/claims.ts';
import { inboxPrefix } from '../../../src/domain/auth/permissions.ts';
import { readCreds } from '../../../src/services/credential.ts';
import { NODE_CONFIG } from '../../../src/services/local/broker/node-folders.ts';
import { credsPath } from '../../../src/services/local/keys/mint.ts';
import { brokerFolder } from '../../../src/services/local/workspace/workspace.ts';
import { connectOnce } from '../../../src/services/nats/connection/connect.ts';
import { readSubscribers, type SubscribersRead } from '../../../src/services/nats/system/subscribers.ts';
import { SPACE, TortureMesh } from '../../../src/torture/mesh.ts';
import { keepSilentRoutes } from '../../support/silent-node.ts';
import { until } from '../../support/until.ts';

/** A cluster elects its leaders for as long as a busy machine lets it. */
const PATIENCE_MS = 90_000;

it('listing a cluster’s subscribers reports "incomplete" while one server is frozen, and succeeds once that server is gone', {
  timeout: 300_000,
}, async () => {
  const folder = mkdtempSync(join(tmpdir(), 'plane3-silent-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const fixture = await TortureMesh.make({
    ...{ folder, servers: 3, durability: 'relaxed', leaseTtlMs: 10_000, ackWaitMs: 10_000 },
    clientsMove: true,
  });
  onTestFinished(() => fixture.dispose());
  const [asked, , silent] = fixture.brokers.servers;
  if (asked === undefined || silent === undefined) throw new Error('there are no servers');
  const credential = readCreds(readFileSync(credsPath(fixture.root, SPACE, 'observer'), 'utf8'), 'observer.creds');
  const { credential: agent } = await fixture.addAgent('alice', { read: ['>'], post: ['>'] });
  const account = accountOf(agent.claims);
  let last: SubscribersRead | undefined;
  /** Over a connection of its own, as every look is. */
  const look = async () => {
    const connection = await connectOnce({ url: asked.url, name: 'observer', credential });
    last = await readSubscribers({ connection, inboxPrefix: inboxPrefix(credential.publicKey), account });
    await connection.close();
    return last;
  };
  const isRead = async () => (await look()).kind === 'read';
  await until(isRead, () => JSON.stringify(last), PATIENCE_MS);

  const others = fixture.brokers.servers
    .filter((server) => server !== silent)
    .map(({ pid, root }) => ({ pid, config: join(brokerFolder(root), NODE_CONFIG), log: join(root, 'broker.log') }));
  await using _routes = await keepSilentRoutes(others);
  silent.signal('SIGSTOP');
  await until(
    async () => (await look()).kind === 'incomplete',
    () => JSON.stringify(last),
    PATIENCE_MS,
  );
  expect(last).toEqual({ kind: 'incomplete', why: 'only 2 of 3 servers answered' });

  await silent.kill();
  await until(isRead, () => JSON.stringify(last), PATIENCE_MS);
});

/** One server of three goes into lame duck mode, as it does when it is stopped to be updated: the others carry on. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { jetstreamManager } from '@nats-io/jetstream';
import { expect, it, onTestFinished } from 'vitest';
import { type Agent, connectAgent } from '../../../src/client/client.ts';
import { streams } from '../../../src/domain/wire/subjects.ts';
import { createDaemon } from '../../../src/main.ts';
import { credsText } from '../../../src/services/credential.ts';
import { SPACE, TortureMesh } from '../../../src/torture/mesh.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
import { passed } from '../../support/delivery/outage.ts';
import { until } from '../../support/until.ts';

/** A cluster elects its leaders for as long as a busy machine lets it. */
const PATIENCE_MS = 90_000;
const LEASE = {
  COTAL_DELIVERY_LEASE_RENEW_MS: '500',
  COTAL_DELIVERY_LEASE_FENCE_MS: '8000',
  COTAL_DELIVERY_LEASE_TTL_MS: '10000',
};

it('daemon and agents move to another server when one of three enters lame duck mode, and lose no post', {
  timeout: 300_000,
}, async () => {
  const folder = mkdtempSync(join(tmpdir(), 'plane3-lame-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const fixture = await TortureMesh.make({
    folder,
    servers: 3,
    durability: 'relaxed',
    leaseTtlMs: 10_000,
    ackWaitMs: 10_000,
    clientsMove: true,
  });
  onTestFinished(() => fixture.dispose());
  const [lame] = fixture.brokers.servers;
  if (lame === undefined) throw new Error('there is no server');
  const journal = new TestJournal();
  const creds = await fixture.deliveryCreds({ daemon: 'daemon' });
  const { root } = fixture;
  const daemon = createDaemon({ space: SPACE, root, server: lame.url, creds, journal, env: LEASE, signals: false });
  const ended = daemon.run();
  onTestFinished(async () => {
    if (daemon.actor.getSnapshot().status === 'active') daemon.stop();
    await ended;
  });
  const serves = () => daemon.actor.getSnapshot().hasTag('serving');
  const said = () => JSON.stringify(journal.told.slice(-8));
  const connected = async (name: string): Promise<Agent> => {
    const { credential } = await fixture.addAgent(name, { read: ['>'], post: ['>'] });
    const agent = await connectAgent({ url: lame.url, creds: credsText(credential), preferDurableMs: PATIENCE_MS });
    onTestFinished(() => agent.close());
    return agent;
  };
  await until(serves, said, PATIENCE_MS);
  const [alice, bob] = [await connected('alice'), await connected('bob')];
  await until(async () => (await bob.join('team')).state === 'durable', said, PATIENCE_MS);

  const confirmed: string[] = [];
  /** What is not confirmed to its sender is sent again, under the same id. */
  const post = async (id: string) => {
    await until(async () => (await alice.post({ channel: 'team', id, text: id })).id === id, said, PATIENCE_MS);
    confirmed.push(id);
  };
  await post('before');

  // First INBOX changes its leader while the daemon keeps its connection, and stores entries.
  const connection = await fixture.connect('everything');
  const api = await jetstreamManager(connection, { checkAPI: false });
  const { inbox } = streams(SPACE);
  const leaderOfInbox = async () => (await api.streams.info(inbox)).cluster?.leader;
  const leader = await until(leaderOfInbox, 'INBOX has no leader', PATIENCE_MS);
  await until(async () => (await bob.pendingCount()).pending === 1, said, PATIENCE_MS);
  const hasChanged = async () => {
    if ((await leaderOfInbox()) === leader) await connection.request(`$JS.API.STREAM.LEADER.STEPDOWN.${inbox}`);
    await post(`election ${confirmed.length}`);
    return ![leader, undefined].includes(await leaderOfInbox());
  };
  await until(hasChanged, said, PATIENCE_MS);
  await until(async () => (await bob.pendingCount()).pending === confirmed.length, said, PATIENCE_MS);

  // What `nats-server --signal ldm` sends.
  process.kill(lame.pid, 'SIGUSR2');
  for (let n = 0; lame.isUp; n++) {
    await post(`meanwhile ${n}`);
    await passed(50);
  }
  await until(serves, said, PATIENCE_MS);
  await post('after');

  // A copy that was on its way to bob when his connection was closed comes again, after later ones.
  const owed = new Set(confirmed);
  for await (const each of bob.read({ follow: true })) {
    owed.delete(each.message.id);
    await each.confirm();
    if (owed.size === 0) break;
  }
  expect(journal.count('daemon.quiesced')).toBeGreaterThan(0);
  expect(journal.count('inbox.end-lost')).toBe(0);
  expect(journal.lines().filter((line) => line.startsWith('✗'))).toEqual([]);
});

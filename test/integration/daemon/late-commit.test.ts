/** CHAT's leader takes posts while it has no quorum. Their sender hears nothing, and a later election commits them. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { jetstreamManager } from '@nats-io/jetstream';
import { expect, it, onTestFinished } from 'vitest';
import { connectAgent, textOf } from '../../../src/client/client.ts';
import { chatSubject, streams } from '../../../src/domain/wire/subjects.ts';
import { createDaemon } from '../../../src/main.ts';
import { credsText } from '../../../src/services/credential.ts';
import { connectOnce } from '../../../src/services/nats/connection/connect.ts';
import { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import { isEmpty, readBacklog } from '../../../src/torture/backlog.ts';
import { SPACE, TortureMesh } from '../../../src/torture/mesh.ts';
import { json, message } from '../../contract/fixture.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
import { until } from '../../support/until.ts';

const PATIENCE_MS = 90_000;
const POSTS = 18;

it('a post whose sender got no answer during a cluster leader change is still delivered if the broker stored it', {
  timeout: 400_000,
}, async () => {
  const folder = mkdtempSync(join(tmpdir(), 'plane3-late-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const fixture = await TortureMesh.make({
    folder,
    servers: 3,
    durability: 'strict',
    leaseTtlMs: 30_000,
    ackWaitMs: 4_000,
  });
  onTestFinished(() => fixture.dispose());
  const [alice, bob] = [
    await fixture.addAgent('alice', { read: [], post: ['>'] }),
    await fixture.addAgent('bob', { read: ['>'], post: [] }),
  ];
  const connection = await fixture.connect('everything');
  const api = await jetstreamManager(connection, { checkAPI: false });
  const chat = () => api.streams.info(streams(SPACE).chat);
  const leaderOfChat = async () => fixture.brokers.find(`${(await chat()).cluster?.leader}`.replace('-', '.'));

  const journal = new TestJournal();
  const said = () => journal.told.slice(-8);
  const creds = await fixture.deliveryCreds({ daemon: 'daemon' });
  const { url } = await until(leaderOfChat, 'CHAT has a leader', PATIENCE_MS);
  const daemon = createDaemon({ space: SPACE, root: fixture.root, server: url, creds, journal, signals: false });
  const ended = daemon.run();
  onTestFinished(async () => {
    if (daemon.exhibit.alive()) daemon.stop();
    await ended;
  });
  const connectBob = () => connectAgent({ url, creds: credsText(bob.credential), journal });
  const joining = await connectBob();
  await until(async () => (await joining.join('ops')).state === 'durable', said, PATIENCE_MS);
  await joining.close();

  const leader = await until(leaderOfChat, 'CHAT has a leader', PATIENCE_MS);
  const followers = fixture.brokers.servers.filter((server) => server !== leader);
  const sender = await connectOnce({ url: leader.url, name: 'alice', credential: alice.credential });
  onTestFinished(() => sender.close());
  await Promise.all(followers.map((server) => server.kill()));
  const answers = await Promise.allSettled(
    Array.from({ length: POSTS }, (_, n) => {
      const body = { ...message(SPACE, { from: alice.principal, channel: 'ops' }), id: `p${n}` };
      const data = json({ ...body, parts: [{ kind: 'text', text: `p${n}` }] });
      return sender.request(chatSubject(SPACE, alice.principal, 'ops'), data, { timeout: 2_000 });
    }),
  );
  expect(answers.filter(({ status }) => status === 'fulfilled')).toEqual([]);
  // With one follower, only the server with the longer log can be elected.
  await leader.stop();
  await Promise.all([leader.start(), followers[0]?.start()]);
  await until(async () => (await chat()).state.last_seq === POSTS, chat, PATIENCE_MS);
  await followers[1]?.start();

  const reader = await until(connectBob, said, PATIENCE_MS);
  onTestFinished(() => reader.close());
  const texts = new Set<string>();
  const stop = new AbortController();
  const reading = (async () => {
    for await (const post of reader.read({ follow: true, signal: stop.signal })) {
      texts.add(textOf(post.message));
      await post.confirm();
    }
  })();
  const broker = new GatedBroker({ connection, inboxPrefix: '_INBOX', timeoutMs: 5_000, gate: () => undefined });
  await until(async () => isEmpty(await readBacklog(broker, SPACE)), said, PATIENCE_MS);
  expect([...texts].sort()).toEqual(Array.from({ length: POSTS }, (_, n) => `p${n}`).sort());
  stop.abort();
  await reading;
});

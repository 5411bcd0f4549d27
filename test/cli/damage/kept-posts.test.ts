/** Large posts, which are stored once for all members, and parked posts, through rebuilds and a restore of one mesh. */
import { randomBytes } from 'node:crypto';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type JetStreamManager, jetstreamManager } from '@nats-io/jetstream';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { type Agent, connectAgent, textOf } from '../../../src/client/client.ts';
import { partSubject } from '../../../src/domain/wire/subjects.ts';
import { backUp } from '../../../src/launcher/backup/backup.ts';
import type { Credential } from '../../../src/services/credential.ts';
import { findMesh } from '../../../src/services/local/broker/mesh-registry.ts';
import { meshKeys, spaceKeys } from '../../../src/services/local/keys/auth-store.ts';
import { agentCredsPath } from '../../../src/services/local/keys/mint.ts';
import { connectOnce } from '../../../src/services/nats/connection/connect.ts';
import { takeSnapshot } from '../../../src/services/nats/streams/snapshots.ts';
import { connectAsAnybody } from '../../support/lease-history.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { until } from '../../support/until.ts';
import { Workstation } from '../../support/workstation.ts';

reuseProcess();

vi.mock('../../../src/services/nats/streams/snapshots.ts', { spy: true });

const ws = new Workstation({ COTAL_DELIVERY_REMOVAL_DELAY_MS: '1' }, { manager: true });
const [place, channel, INBOX] = [{ root: ws.root, space: 'main' }, 'team.a', 'INBOX_main'];
const MEMBERS = ['bob', 'carol'];
const url = (): string => findMesh({ ...place, home: ws.home })?.url ?? '';

async function cotal(words: string): Promise<void> {
  const ran = await ws.run(words.split(' '));
  expect(ran.code, `${words}: ${ran.stdout}${ran.stderr}`).toBe(0);
}

async function as<T>(name: string, work: (agent: Agent) => Promise<T>): Promise<T> {
  const creds = readFileSync(agentCredsPath(place, `local.${name}`));
  const agent = await connectAgent({ url: url(), creds, timeoutMs: 15_000 });
  return work(agent).finally(() => agent.close());
}

async function atBroker<T>(work: (api: JetStreamManager) => Promise<T>): Promise<T> {
  const connection = await connectAsAnybody({ url: url(), keys: await spaceKeys({ ...place, create: false }) });
  return work(await jetstreamManager(connection)).finally(() => connection.close());
}

const stored = (subjects_filter: string): Promise<number> =>
  atBroker(async ({ streams }) => {
    const { subjects = {} } = (await streams.info(INBOX, { subjects_filter })).state;
    return Object.values(subjects).reduce((sum, count) => sum + count, 0);
  });
const bodies = (): Promise<number> => stored(partSubject('main', 'body'));

const has = (name: string, pending: number) =>
  as(name, (agent) => until(async () => (await agent.pendingCount()).pending === pending, `${name}: ${pending}`));

const texts = new Map<string, string>();
/** More bytes than an absent member has copies of. Returns the ids. */
async function postLarge(): Promise<string[]> {
  const ids = await as('alice', async (alice) => {
    for (let n = 0; n < 5; n++) {
      const [id, text] = [`p${texts.size}`, randomBytes(150_000).toString('hex')];
      texts.set(id, text);
      await alice.post({ channel, id, text });
    }
    return [...texts.keys()].slice(-5);
  });
  for (const name of MEMBERS) await has(name, 5);
  await until(async () => (await bodies()) === 5, 'each post has one body');
  return ids;
}

/** Takes this many posts, each of which must be whole, and confirms or parks them. Returns their ids. */
const take = (name: string, limit: number, how: 'confirm' | 'park' = 'confirm'): Promise<string[]> =>
  as(name, async (agent) => {
    const ids: string[] = [];
    for await (const post of agent.read({ limit, follow: true, signal: AbortSignal.timeout(20_000) })) {
      ids.push(textOf(post.message) === texts.get(post.message.id) ? post.message.id : 'damaged');
      await (how === 'park' ? post.park('no luck') : post.confirm());
    }
    return ids;
  });

const parked = () =>
  as('bob', async (bob) => {
    const items = [];
    for (let page = { after: 0, more: true, items: [] }; page.more; items.push(...page.items))
      page = await bob.parked({ after: page.after });
    return items;
  });

beforeAll(async () => {
  await cotal('up --detach --port 0 --durability relaxed');
  for (const name of ['alice', ...MEMBERS]) await cotal(`agent add ${name} --read team.> --post team.>`);
  for (const name of MEMBERS) await as(name, (agent) => agent.join(channel));
});
afterAll(() => ws.dispose());

it.each(['DLV_main', INBOX])(
  'large posts are still delivered after the stream %s is lost, and their stored bodies are removed once confirmed',
  async (stream) => {
    const ids = await postLarge();
    await atBroker(({ streams }) => streams.delete(stream));
    await cotal('up --detach');
    for (const name of MEMBERS) expect(await take(name, 5)).toEqual(ids);
    for (const name of MEMBERS) await has(name, 0);
    await until(async () => (await bodies()) === 0, 'the bodies are removed');
  },
);

it('a restored backup contains large posts and parked posts, also those parked or retried during the backup', async () => {
  const [retried, kept, moved, ...waiting] = await postLarge();
  await take('bob', 2, 'park');
  await has('bob', 3);
  // Of what is stored after its start, a snapshot may have a part: here only the first of three moves.
  const real = await vi.importActual('../../../src/services/nats/streams/snapshots.ts');
  vi.mocked(takeSnapshot).mockImplementationOnce(async (link, stream, keep) => {
    const [{ key }] = await parked();
    const { last_seq } = (await link.api.streams.info(INBOX)).state;
    await take('bob', 1, 'park');
    await until(async () => (await stored('cotal.main.dinbox.local.bob.>')) === 2, 'its entry is removed');
    const snapshot = await real.takeSnapshot(link, stream, keep);
    await as('bob', (bob) => bob.retryParked(key));
    await take('bob', 1, 'park');
    return { ...snapshot, state: { ...snapshot.state, last_seq } };
  });
  const path = join(ws.folder, 'main.backup');
  const dial = (credential: Credential) => connectOnce({ url: url(), name: 'test', credential });
  const keys = await meshKeys({ ...place, create: false });
  await backUp({ path, root: ws.root, keys, dial, progress: () => {}, timeoutMs: 30_000 });
  await cotal('down');
  rmSync(join(ws.root, '.cotal'), { recursive: true });
  await cotal(`restore ${path} --keep-credentials`);
  await cotal('up --detach');
  expect(await bodies()).toBe(5);
  expect((await parked()).map(({ msg, reason }) => [msg.id, reason])).toEqual(
    [retried, kept, moved, waiting[0]].map((id) => [id, 'no luck']),
  );
  await has('bob', 3);
  expect(await take('bob', 3)).toEqual([...waiting, retried]);
  expect(await take('carol', 5)).toEqual([retried, kept, moved, ...waiting]);
});

/** What a strict broker syncs for a post, as strace lists it. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { connectAgent, textOf } from '../../../src/client/client.ts';
import { credsText } from '../../../src/services/credential.ts';
import { readAll, untilHandedOff } from '../../support/agents.ts';
import { hasMark } from '../../support/delivery/store.ts';
import { deliverySuite } from '../../support/delivery/suite.ts';
import { until } from '../../support/until.ts';

const folder = mkdtempSync(join(tmpdir(), 'plane3-syncs-'));
const LOG = join(folder, 'synced');
beforeAll(() => {
  vi.stubEnv('REAL_NATS_SERVER', process.env.COTAL_NATS_SERVER);
  vi.stubEnv('COTAL_NATS_SERVER', resolve('test/support/slow-broker'));
  vi.stubEnv('SYNC_MS', '0');
  vi.stubEnv('SYNC_LOG', LOG);
});
afterAll(() => {
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true });
});
const suite = deliverySuite({ durability: 'strict' });

/** The syncs on a post's way. Those of the consumers run beside it. */
const syncs = () => readFileSync(LOG, 'utf8').match(/^.*\/streams\/(CHAT|INBOX|DLV)_main(?!\/obs).*$/gm) ?? [];

it('a post to 13 members costs one sync and two atomic batches', async () => {
  const sender = await suite.agent('sender');
  const members = [];
  while (members.length < 13) members.push(await suite.agent(`m${members.length}`));
  for (const member of members) await member.join('team');
  // The first post also makes the write barrier and the members' states.
  await sender.post('team');
  const connection = await suite.mesh.connect('delivery');
  for (const { member } of members) await until(() => hasMark(suite.mesh, connection, member), suite.running.state);

  const before = syncs().length;
  await sender.post('team');
  await until(() => suite.running.daemon.tally.all()['copies.handed-off'] === 26, suite.running.state);
  const synced = syncs().slice(before);
  expect(synced.length).toBeGreaterThanOrEqual(3);
  // The broker prepares each batch in a folder of its own. How often it syncs there depends on its version.
  const batches = new Set(synced.flatMap((line) => /\/batches\/(\w+)/.exec(line)?.[1] ?? []));
  // A stream gets its index file after two minutes, and each batch then syncs that too.
  const others = synced.filter((line) => !/\/batches|index\.db/.test(line));
  expect([batches.size, others.length], synced.join('\n')).toEqual([2, 3]);
});

async function client(name: string) {
  const { credential } = await suite.mesh.addAgent({ name, read: [], post: [], direct: true });
  return connectAgent({ url: suite.mesh.url, creds: credsText(credential), timeoutMs: 60_000 });
}

/** The syncs of entries and copies while `work` runs. */
async function syncsOf(work: () => Promise<unknown>): Promise<string[]> {
  const before = syncs().length;
  await work();
  return syncs()
    .slice(before)
    .filter((line) => !/CHAT_main|index\.db/.test(line));
}

it('three posts at once to one agent cost 6 syncs, and a child job needs no atomic batch', async () => {
  await using ann = await client('ann');
  await using bob = await client('bob');
  await using cyd = await client('cyd');
  // The first post also makes the write barrier, which is an atomic batch.
  await ann.post({ to: 'bob', text: '0' });
  await untilHandedOff(bob, 1);
  const ofThree = await syncsOf(async () => {
    await Promise.all(['1', '2', '3'].map((text) => ann.post({ to: 'bob', text })));
    await untilHandedOff(bob, 4);
  });
  expect(ofThree).toHaveLength(6);
  expect((await readAll(bob, { limit: 4 })).map(({ message }) => textOf(message))).toEqual(['0', '1', '2', '3']);

  const ofChild = await syncsOf(() =>
    Promise.all([
      ann.ask({ to: 'bob', text: 'parent' }),
      bob.work(async ({ ask }) => textOf(await ask({ to: 'cyd', text: 'child' })), { limit: 1 }),
      cyd.work(() => 'done', { limit: 1 }),
    ]),
  );
  expect(ofChild.length).toBeGreaterThan(6);
  expect(ofChild.filter((line) => line.includes('/batches/'))).toEqual([]);
});

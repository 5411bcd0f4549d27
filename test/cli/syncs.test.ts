/** What a strict broker syncs for one post, as strace lists it. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { hasMark } from '../support/delivery/store.ts';
import { deliverySuite } from '../support/delivery/suite.ts';
import { until } from '../support/until.ts';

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

it('a post to 13 members costs at most 15 syncs, besides those of the broker’s index files', async () => {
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
  // A stream gets its index file after two minutes, and each batch then syncs that too.
  expect(synced.filter((line) => !line.includes('index.db')).length, synced.join('\n')).toBeLessThanOrEqual(15);
});

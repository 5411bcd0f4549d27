/** A new DLV assigns its sequences again, and the broker knows the copy of a confirmation only by its sequence. */
import { jetstreamManager } from '@nats-io/jetstream';
import { expect, it, onTestFinished } from 'vitest';
import { spaceKeys } from '../../../src/services/local/keys/auth-store.ts';
import { joinDurably, readAll, textOf, untilHandedOff } from '../../support/agents.ts';
import { connectAsAnybody } from '../../support/lease-history.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const mesh = new RunningMesh();
const restarted = new RunningMesh();
const channel = 'team.plan';

it('after the stream DLV is rebuilt, confirming a redelivered post does not confirm another post by mistake', async () => {
  const [alice, bob] = [await mesh.member('alice'), await mesh.member('bob', channel)];
  const keys = await spaceKeys({ root: mesh.ws.root, space: 'main', create: false });
  const connection = await connectAsAnybody({ url: mesh.url, keys });
  onTestFinished(() => connection.close());
  const { streams, consumers } = await jetstreamManager(connection, { timeout: 30_000 });
  for (const text of ['done', 'read twice']) await alice.post({ channel, text });
  await readAll(bob, { limit: 1, idleMs: 60_000 });
  for await (const post of bob.read({ limit: 1, idleMs: 60_000 })) expect(textOf(post)).toBe('read twice');
  await until(async () => (await streams.info('INBOX_main')).state.messages === 1, 'the first entry is not removed');

  await streams.delete('DLV_main');
  expect((await mesh.ws.run(['up', '--detach'])).code).toBe(0);
  // Its copy gets the sequence that the other post's had.
  await alice.post({ channel, text: 'put off' });
  await untilHandedOff(bob, 2);
  const posts = [];
  for await (const post of bob.read({ limit: 2, idleMs: 60_000 })) {
    posts.push(post);
    await post.retryLater({ delayMs: 3_600_000 });
  }
  expect(posts.map(textOf)).toEqual(['read twice', 'put off']);
  expect(await posts[0]?.confirm()).toEqual({ kind: 'confirmed' });
  expect(await consumers.info('DLV_main', `dlv_local-bob-${bob.member.uid}`)).toMatchObject({ num_ack_pending: 1 });
});

it('a reader that held a post through a restart and a rebuild does not confirm the post of another reader', async () => {
  const { ws, url } = restarted;
  const added = await restarted.add('bob');
  const [alice, holder] = [await restarted.member('alice'), await restarted.connect(added)];
  await joinDurably(holder, channel);
  const keys = await spaceKeys({ root: ws.root, space: 'main', create: false });
  const connection = await connectAsAnybody({ url, keys });
  const { streams } = await jetstreamManager(connection, { timeout: 30_000 });
  for (const text of ['done', 'held']) await alice.post({ channel, text });
  await readAll(holder, { limit: 1, idleMs: 60_000 });
  const [held] = await Array.fromAsync(holder.read({ limit: 1, idleMs: 60_000 }));
  await until(async () => (await streams.info('INBOX_main')).state.messages === 1, 'the first entry is not removed');

  await streams.delete('DLV_main');
  await connection.close();
  expect((await ws.run(['down'])).code).toBe(0);
  expect((await ws.run(['up', '--detach', '--port', new URL(url).port])).code).toBe(0);
  await alice.post({ channel, text: 'new' });
  const other = await restarted.connect(added);
  await untilHandedOff(other, 2);
  const posts = await Array.fromAsync(other.read({ limit: 2, idleMs: 60_000 }));
  expect(posts.map(textOf)).toEqual(['held', 'new']);

  await until(() => holder.pendingCount().then(Boolean, () => false), 'the holder is not back');
  expect(await held.confirm()).toEqual({ kind: 'noted' });
  expect(await posts[1].isPending()).toBe(true);
});

/**
 * Many small posts to many absent members. The tests renew the limit themselves, so that no rate decides the result.
 * The manager does too, even during a burst: a post may be taken after an earlier one was refused or held back.
 */
import { readFileSync } from 'node:fs';
import { connect, credsAuthenticator } from '@nats-io/transport-node';
import { expect, it, onTestFinished } from 'vitest';
import { MIB } from '../../../src/domain/sizes.ts';
import { keepStoreLimit } from '../../../src/manager/embed.ts';
import { connectOnce } from '../../../src/services/nats/connection/connect.ts';
import { withStorage } from '../../../src/services/storage/storage-connection.ts';
import { StoreLimit } from '../../../src/services/storage/store-limit.ts';
import { writerBacklog } from '../../../src/services/storage/store-size.ts';
import { firstWords, upTo } from '../../support/flood.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const LIMIT = 4 * MIB;
const mesh = new RunningMesh(['--max-store', '4M']);
const { ws } = mesh;

/** Once every post is fanned out, does what a manager does. Returns the bytes of the store. */
const renew = () =>
  withStorage(
    {
      keys: mesh.station.keys,
      timeoutMs: 30_000,
      dial: (credential) => connectOnce({ url: mesh.url, name: 'test', credential, timeoutMs: 30_000 }),
    },
    async (broker) => {
      await until(async () => (await writerBacklog(broker, 'main')).posts === 0, 'posts are not fanned out');
      const limit = new StoreLimit({ root: ws.root, space: 'main' });
      const measured = await limit.measure(broker, true);
      await limit.set(broker, measured);
      return measured.use.used;
    },
  );

async function absent(channel: string) {
  const members = [];
  for (const n of upTo(10)) members.push(await mesh.member(`${channel.slice(5)}${n}`, channel));
  return members;
}

it('the smallest posts of a stock client, all at once, stay within --max-store, and are delivered', async () => {
  const [member] = await absent('team.stock');
  const authenticator = credsAuthenticator(readFileSync((await mesh.add('s')).credsPath));
  const stock = await connect({ servers: mesh.url, authenticator, inboxPrefix: `_INBOX_${authenticator().nkey}` });
  onTestFinished(() => stock.close());
  await renew();
  const post = (text: string) => {
    const parts = [{ kind: 'text', text }];
    const message = {
      id: text,
      ts: 0,
      space: 'main',
      from: { id: 'local.s', name: 's' },
      channel: 'team.stock',
      parts,
    };
    return stock.request('cotal.main.chat.local.s.team.stock', JSON.stringify(message), { timeout: 30_000 });
  };
  const replies = await Promise.all(upTo(1_500).map(post));
  const taken = upTo(1_500).filter((_, n) => replies[n].json().seq > 0);
  expect(await renew()).toBeLessThan(LIMIT);
  expect(taken.length).toBeGreaterThan(0);
  expect(await firstWords(member, taken.length)).toEqual(taken);
  expect(await ws.run(['purge', '--channel', 'team.stock', '--yes'])).toMatchObject({ code: 0 });
});

it('a sender at --history is refused only once the store is full, within --max-store, and a purge ends that', async () => {
  expect(await ws.run(['up', '--detach', '--history', 100])).toMatchObject({ code: 0 });
  const [member] = await absent('team.loop');
  const loop = await mesh.member('loop');
  // `up` without a manager has lifted the guard, and `keepStoreLimit` does not tell when it has set it.
  await renew();
  const stop = new AbortController();
  const kept = keepStoreLimit(mesh.station, { journal: { tell() {} } }, stop).catch(() => {});
  onTestFinished(() => {
    stop.abort();
    return kept;
  });
  const taken: { text: string; seq: number }[] = [];
  let sent = 0;
  const post = async () => {
    const text = `${sent++}`;
    const { seq } = await loop.post({ channel: 'team.loop', text });
    taken.push({ text, seq });
  };
  let refusal: Error | undefined;
  while (refusal === undefined) {
    const all = await Promise.allSettled(upTo(100).map(() => post()));
    refusal = all.find(({ status }) => status === 'rejected')?.reason;
  }
  const used = await renew();
  expect([used > 0.9 * LIMIT, used < LIMIT], `${used} bytes`).toEqual([true, true]);
  expect(refusal.message).toMatch(/the store is full.*--max-store.*cotal purge/);
  const stored = taken.sort((one, other) => one.seq - other.seq).map(({ text }) => text);
  expect(await firstWords(member, stored.length)).toEqual(stored);
  expect(await ws.run(['purge', '--channel', 'team.loop', '--yes'])).toMatchObject({ code: 0 });
  for (const _ of upTo(101)) await post();
});

/** Parking as a stock client may use it: without an acknowledgement, or without a pull. */
import { jetstreamManager } from '@nats-io/jetstream';
import { expect, it } from 'vitest';
import { connectAsAccount, fixtureOfEachTest } from '../../support/agents.ts';
import { Agent } from '../../support/delivery/agent.ts';
import { owedTo } from '../../support/delivery/store.ts';
import { until } from '../../support/until.ts';

const fixture = fixtureOfEachTest();

async function start() {
  const { mesh } = fixture;
  const { journal } = await fixture.serve();
  const [alice, bob] = [await Agent.add(mesh, 'alice'), await Agent.add(mesh, 'bob', { post: [] })];
  await bob.join('team');
  const seq = await alice.post('team', { text: 'once' });
  const connection = await connectAsAccount(mesh);
  const { streams } = await jetstreamManager(connection, { checkAPI: false });
  const lastCopy = async () =>
    (await streams.getMessage('DLV_main', { last_by_subj: 'cotal.main.dlv.local.bob.>' })).seq;
  const holds = (entries: number, copies: number) => {
    const owed = () => owedTo(mesh, connection, bob.member);
    return until(async () => JSON.stringify(await owed()) === JSON.stringify({ entries, copies }), owed);
  };
  const park = async (copySeq: number) => (await bob.asked('parkPost', { copySeq, seq, reason: 'no' })).parked;
  const keys = async () => (await bob.asked('listParked', {})).items.map(({ key }) => key);
  return { journal, streams, lastCopy, bob, holds, park, keys };
}

it('a post that is parked and retried again and again, pulled or not and never acknowledged, stays one post', async () => {
  const { journal, lastCopy, bob, holds, park, keys } = await start();
  for (let round = 0; round < 6; round++) {
    await holds(1, 1);
    const copySeq = await lastCopy();
    if (round % 2 === 0) await bob.take(1);
    expect([await park(copySeq), await park(copySeq)]).toEqual([true, true]);
    await holds(0, 0);
    const [key, ...others] = await keys();
    expect(others).toEqual([]);
    await bob.asked('unparkPost', { key, retry: true });
  }
  const [{ text, message }] = await bob.read(1, 30_000);
  expect(text).toBe('once');
  await holds(0, 0);
  expect(await park(message.seq)).toBe(false);
  expect(journal.count('copies.terminated')).toBe(0);
});

it('a retry whose entry the broker refuses is refused with the reason, and the post stays parked', async () => {
  const { streams, lastCopy, bob, holds, park, keys } = await start();
  await holds(1, 1);
  await park(await lastCopy());
  const [key] = await keys();
  await streams.update('INBOX_main', { max_msg_size: 1 });
  const { error } = await bob.ask('unparkPost', { key, retry: true });
  expect(error).toMatchObject({ code: 'park.refused', message: expect.stringContaining('exceeds maximum') });
  expect(await keys()).toEqual([key]);
});

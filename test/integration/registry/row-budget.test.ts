/** The bound on the bytes of an agent's membership rows. */
import { jetstreamManager } from '@nats-io/jetstream';
import { expect, it } from 'vitest';
import { ROW_BYTES_MAX, RowBudget } from '../../../src/domain/registry/row-budget.ts';
import { connectAsAccount, fixtureOfEachTest, joinDurably } from '../../support/agents.ts';
import { Agent } from '../../support/delivery/agent.ts';

const fixture = fixtureOfEachTest();
const long = (n: number) => `team.${n}_`.padEnd(4_000, 'x');
const REFUSED = { durable: false, reason: expect.stringContaining('have reached their limit of 4') };

it('an agent may have 6,000 channels with names of 40 characters', () => {
  const member = { owner: 'local', actor: 'a_rather_long', uid: 'u'.repeat(26) };
  const budget = new RowBudget(() => []);
  const admitted = Array.from({ length: 7_000 }, (_, n) => budget.admit({ channel: `${n}`.padEnd(40, 'x'), member }));
  expect(admitted.indexOf(false)).toBeGreaterThanOrEqual(6_000);
});

it('an agent’s rows stay within their bound, left ones included, and it can still list, leave and rejoin', async () => {
  const { mesh } = fixture;
  await fixture.serve();
  const [bob, carol] = [await Agent.add(mesh, 'bob'), await Agent.add(mesh, 'carol')];
  const answers = await Promise.all(Array.from({ length: 520 }, (_, n) => bob.join(long(n))));
  expect(answers.find(({ durable }) => !durable)).toMatchObject(REFUSED);
  const joined = long(answers.findIndex(({ durable }) => durable));
  const { streams } = await jetstreamManager(await connectAsAccount(mesh), { checkAPI: false });
  const { bytes, messages } = (await streams.info('KV_cotal_members_main')).state;
  expect(messages).toBe(answers.filter(({ durable }) => durable).length);
  expect(bytes).toBeGreaterThan(0.9 * ROW_BYTES_MAX);
  expect(bytes).toBeLessThanOrEqual(ROW_BYTES_MAX);

  const client = await fixture.connect(bob, { timeoutMs: 30_000 });
  expect(new Set((await client.memberships()).map(({ channel }) => channel)).size).toBe(messages);
  expect(await client.leave(joined)).toMatchObject({ left: true });
  await fixture.unserve();
  await fixture.serve();
  expect(await bob.join(long(999))).toMatchObject(REFUSED);
  expect(await carol.join(long(999))).toMatchObject({ durable: true });
  await joinDurably(client, joined);
  await carol.post(joined, { text: 'again' });
  expect((await bob.read(1, 30_000))[0].text).toBe('again');
});

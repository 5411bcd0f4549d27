/** The bounds that the table in docs/reference/permissions.md states for the broker, and the limit of its secrecy. */
import { headers } from '@nats-io/nats-core';
import { expect, it } from 'vitest';
import { inboxPrefix } from '../../../src/domain/auth/permissions.ts';
import { deliveryConsumer } from '../../../src/domain/wire/subjects.ts';
import { connectAsAccount, fixtureOfEachTest } from '../../support/agents.ts';
import { Agent } from '../../support/delivery/agent.ts';
import { countIn, owedTo } from '../../support/delivery/store.ts';
import { until } from '../../support/until.ts';

const fixture = fixtureOfEachTest();
const CHAT = 'cotal.main.chat.local.alice.team';
const PRESENCE = '$KV.cotal_presence_main.local.alice';

async function send({ connection }: Agent, subject: string, head: Record<string, string> = {}) {
  const all = headers();
  for (const [name, value] of Object.entries(head)) all.set(name, value);
  return (await connection.request(subject, 'x', { headers: all, timeout: 30_000 })).json();
}

it('an agent keeps one presence row, and no header makes a post or a row outlast its limits or remove posts', async () => {
  const alice = await Agent.add(fixture.mesh, 'alice');
  for (let n = 0; n < 3; n++) expect((await send(alice, PRESENCE)).error).toBeUndefined();
  expect(await countIn(await connectAsAccount(fixture.mesh), 'KV_cotal_presence_main')).toBeLessThanOrEqual(1);
  for (const subject of [CHAT, PRESENCE]) {
    expect((await send(alice, subject, { 'Nats-TTL': 'never' })).error.description).toContain('disabled');
    const schedule = { 'Nats-Schedule': '@every 1s', 'Nats-Schedule-Target': `${subject}.b` };
    expect((await send(alice, subject, schedule)).error.description).toContain('disabled');
  }
  expect((await send(alice, CHAT, { 'Nats-Rollup': 'all' })).error.description).toContain('not permitted');
});

it('an agent has at most 512 waiting pulls', async () => {
  const { connection, credential, member } = await Agent.add(fixture.mesh, 'alice');
  const inbox = inboxPrefix(credential.publicKey);
  connection.subscribe(`${inbox}.pull.*`);
  const consumer = `DLV_main.${deliveryConsumer(member)}`;
  for (let n = 0; n < 600; n++)
    connection.publish(`$JS.API.CONSUMER.MSG.NEXT.${consumer}`, '{"batch":1}', { reply: `${inbox}.pull.${n}` });
  const waiting = async () => (await connection.request(`$JS.API.CONSUMER.INFO.${consumer}`)).json().num_waiting;
  await until(async () => (await waiting()) === 512, waiting);
});

it('an acknowledgement that names the copy of another member removes nothing', async () => {
  const { mesh } = fixture;
  await fixture.serve();
  const [alice, bob, carol] = await Promise.all(['alice', 'bob', 'carol'].map((name) => Agent.add(mesh, name)));
  await bob.join('one');
  await carol.join('two');
  await alice.post('one');
  const [{ message: other }] = await bob.take(1, 30_000);
  await alice.post('two');
  const [{ message: own }] = await carol.take(1, 30_000);
  for (const how of ['+ACK', '+TERM']) {
    const subject = `$JS.ACK.DLV_main.${deliveryConsumer(carol.member)}.1.${other.seq}.1.1.0`;
    await carol.connection.request(subject, how, { timeout: 30_000 });
  }
  await own.ackAck();
  const connection = await connectAsAccount(mesh);
  await until(async () => (await owedTo(mesh, connection, carol.member)).entries === 0, 'carol’s entry stays');
  expect(await owedTo(mesh, connection, bob.member)).toEqual({ entries: 1, copies: 1 });
});

it('a poster can tell by an expected sequence whether a channel that it may not read has posts', async () => {
  const { mesh } = fixture;
  const alice = await Agent.add(mesh, 'alice', { read: [], post: ['team'] });
  const seq = await (await Agent.add(mesh, 'bob')).post('secret');
  const probe = (channel: string) =>
    send(alice, CHAT, {
      'Nats-Expected-Last-Subject-Sequence': '999',
      'Nats-Expected-Last-Subject-Sequence-Subject': `cotal.main.chat.*.*.${channel}`,
    });
  expect((await probe('secret')).error.description).toBe(`wrong last sequence: ${seq}`);
  expect((await probe('other')).error.description).toBe('wrong last sequence: 0');
});

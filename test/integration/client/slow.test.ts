/** Agents whose handlers take long or throw. A handler is slow here by waiting for a fact while it holds its post. */
import { jetstreamManager } from '@nats-io/jetstream';
import { encodeUser } from '@nats-io/jwt';
import { describe, expect, it } from 'vitest';
import type { Agent, Surfaced } from '../../../src/client/client.ts';
import { memberKey } from '../../../src/domain/names.ts';
import { memberConsumer } from '../../../src/domain/wire/layout.ts';
import { buckets } from '../../../src/domain/wire/subjects.ts';
import { credsText } from '../../../src/services/credential.ts';
import { writeRow } from '../../../src/services/nats/rows/rows.ts';
import { fixtureOfEachTest, joinDurably, readAll, textOf, untilHandedOff } from '../../support/agents.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
import { until } from '../../support/until.ts';

const fixture = fixtureOfEachTest();
const channel = 'team.general';
const idleMs = 60_000;
const texts = (from: number, to: number) => Array.from({ length: to - from + 1 }, (_, n) => String(from + n));

/** Bob has joined with the client `reader`. */
async function joined({ ackWaitMs = 60_000 } = {}) {
  await fixture.serve();
  const [alice, bob] = [await fixture.connect(await fixture.add('alice')), await fixture.add('bob')];
  const { consumers } = await jetstreamManager(await fixture.mesh.connect('manager'), { checkAPI: false });
  const { stream, config } = memberConsumer('main', bob.member);
  await consumers.update(stream, config.durable_name, { ack_wait: ackWaitMs * 1_000_000 });
  const journal = new TestJournal();
  const reader = await fixture.connect(bob, { journal });
  await joinDurably(reader, channel);
  const send = async (from: number, to: number) => {
    for (const text of texts(from, to)) await alice.post({ channel, text });
  };
  const consumer = {
    info: () => consumers.info(stream, config.durable_name),
    remove: () => consumers.delete(stream, config.durable_name),
    create: () => consumers.add(stream, config),
  };
  return { alice, bob, reader, send, consumer, journal };
}

/** One loop, which the test advances by hand. */
function loopOf(agent: Agent): () => Promise<Surfaced> {
  const reading = agent.read({ follow: true });
  return async () => (await reading.next()).value ?? expect.fail('the loop has ended');
}

describe('after a clean close', () => {
  it('after a clean close, no post is redelivered that a lagging reader had confirmed', async () => {
    const { bob, reader, send } = await joined();
    await send(1, 140);
    expect((await readAll(reader, { limit: 140, idleMs })).map(textOf)).toEqual(texts(1, 140));
    await reader.close();
    await send(141, 141);
    expect((await readAll(await fixture.connect(bob), { limit: 1, idleMs })).map(textOf)).toEqual(['141']);
  });

  it('after a clean close, no post is redelivered that was confirmed live while no daemon ran', async () => {
    const { bob, reader, send } = await joined();
    await fixture.unserve();
    await send(1, 5);
    const live = await readAll(reader, { limit: 3, idleMs });
    expect(live.map((post) => `${textOf(post)} ${post.source}`)).toEqual(['1 live', '2 live', '3 live']);
    await fixture.serve();
    await untilHandedOff(reader, 5);
    await reader.close();
    expect((await readAll(await fixture.connect(bob), { idleMs: 0 })).map(textOf)).toEqual(['4', '5']);
  });

  it('a mention on a live channel surfaces in order and is not redelivered after a clean close', async () => {
    const { alice, bob, reader } = await joined();
    await fixture.unserve();
    await fixture.setClass('team.live', 'live');
    await fixture.serve();
    await reader.join('team.live');
    for (const text of texts(1, 3))
      await alice.post({ channel: 'team.live', text, mentions: text === '2' ? ['bob'] : [] });
    await untilHandedOff(reader, 1);
    expect((await readAll(reader, { limit: 3, idleMs })).map(textOf)).toEqual(texts(1, 3));
    await reader.close();
    expect(await readAll(await fixture.connect(bob), { idleMs: 0 })).toEqual([]);
  });
});

describe('a durable channel surfaces in order', () => {
  it.each([
    ['while a daemon runs', { daemon: true, backfill: 0 }],
    ['and asks for history', { daemon: true, backfill: 10 }],
    ['while no daemon runs', { daemon: false, backfill: 0 }],
  ])(
    '100 pending posts surface before a new post when their member joins again %s',
    async (_, { daemon, backfill }) => {
      const { bob, reader, send } = await joined();
      await send(1, 100);
      await untilHandedOff(reader, 100);
      await reader.close();
      if (!daemon) await fixture.unserve();
      const back = await fixture.connect(bob);
      await back.join(channel, { backfill });
      await send(101, 101);
      expect((await readAll(back, { limit: 101, idleMs })).map(textOf)).toEqual(texts(1, 101));
    },
  );

  it('a new post does not overtake pending ones whose copies went back while no daemon runs', async () => {
    const { bob, reader, send } = await joined();
    await send(1, 3);
    await untilHandedOff(reader, 3);
    await reader.close();
    await fixture.unserve();
    const back = await fixture.connect(bob);
    await back.join(channel);
    await send(4, 4);
    for await (const unconfirmed of back.read({ limit: 1, idleMs })) expect(textOf(unconfirmed)).toBe('1');
    expect((await readAll(back, { limit: 4, idleMs })).map(textOf)).toEqual(texts(1, 4));
  });

  it('posts received live before a daemon started surface before the durable copies of later posts', async () => {
    const { send } = await joined();
    await fixture.unserve();
    const carol = await fixture.connect(await fixture.add('carol'));
    await carol.join(channel);
    await send(1, 3);
    await fixture.serve();
    await joinDurably(carol, channel);
    await send(4, 6);
    expect((await readAll(carol, { limit: 6, idleMs })).map(textOf)).toEqual(texts(1, 6));
  });

  it('posts surface in order when the channel stops being durable and the client has not noticed yet', async () => {
    const { bob, send } = await joined();
    const reader = await fixture.connect(bob, { watch: { urgentMs: 600_000, calmMs: 600_000 } });
    await joinDurably(reader, channel);
    await fixture.setClass(channel, 'live');
    await send(1, 3);
    expect((await readAll(reader, { limit: 3, idleMs })).map(textOf)).toEqual(texts(1, 3));
  });
});

describe('while the agent handles a post', () => {
  /** Lets the second pass for which a post may outlive its withdrawal, and shows that the broker has none. */
  const nothingComesTo = async (agent: Agent) => expect(await readAll(agent, { idleMs: 1_000 })).toEqual([]);

  it.each([1, 40])(
    'a client busy with post %i surfaces no more of the channel once another process of its agent leaves it',
    async (at) => {
      const { alice, bob, reader, send } = await joined();
      await joinDurably(reader, 'team.other');
      await send(1, at + 29);
      await untilHandedOff(reader, at + 29);
      const next = loopOf(reader);
      for (let n = 1; n < at; n++) await (await next()).confirm();
      await next();
      const other = await fixture.connect(bob);
      expect(await other.leave(channel)).toMatchObject({ left: true });
      await send(0, 0);
      await nothingComesTo(other);
      await alice.post({ channel: 'team.other', text: 'other' });
      expect(textOf(await next())).toBe('other');
      await until(
        () => reader.standings()[0]?.state === 'left',
        () => reader.standings(),
      );
    },
  );

  it('removing an agent’s read permission discards the channel history that its client has not surfaced yet', async () => {
    const { alice, send } = await joined();
    await send(1, 30);
    const carol = await fixture.add('carol');
    const reader = await fixture.connect(carol);
    await joinDurably(reader, 'team.other');
    await joinDurably(reader, channel, { backfill: 30 });
    const next = loopOf(reader);
    expect(textOf(await next())).toBe('1');
    const value = {
      name: 'carol',
      allowSubscribe: ['team.other'],
      issuedAllowSubscribe: ['team.>'],
      revision: 2,
      updatedAt: 1,
    };
    const connection = await fixture.mesh.connect('manager');
    await writeRow({ connection, bucket: buckets('main').acl, key: memberKey(carol.member), value });
    await nothingComesTo(await fixture.connect(carol));
    await alice.post({ channel: 'team.other', text: 'other' });
    expect(textOf(await next())).toBe('other');
  });

  it('a second client of an agent never gets the posts that the first is still handling, however long that takes', async () => {
    const { bob, reader, send } = await joined({ ackWaitMs: 2_000 });
    const second = await fixture.connect(bob);
    await joinDurably(second, channel);
    await send(1, 10);
    const next = loopOf(reader);
    (await next()).hold();
    await next();
    const seen: string[] = [];
    // The last post is left unconfirmed: each of its redeliveries shows that an ack wait has passed.
    for await (const post of second.read({ follow: true, limit: 10 })) {
      seen.push(`${textOf(post)}/${post.attempt}`);
      if (textOf(post) !== '10') await post.confirm();
    }
    expect(seen).toEqual([...texts(3, 10).map((text) => `${text}/1`), '10/2', '10/3']);
  });
});

describe('a handler that throws', () => {
  it('after a post has failed three times, retryLater() delays it and the later posts surface', async () => {
    const { bob, send } = await joined();
    await send(1, 5);
    const seen: string[] = [];
    while (seen.length < 7) {
      const agent = await fixture.connect(bob);
      for await (const post of agent.read({ follow: true, limit: 7 - seen.length })) {
        seen.push(`${textOf(post)}/${post.attempt}`);
        if (textOf(post) === '2') {
          if (post.attempt === 3) await post.retryLater({ delayMs: 600_000 });
          break;
        }
        await post.confirm();
      }
      await agent.close();
    }
    expect(seen).toEqual(['1/1', '2/1', '2/2', '2/3', '3/1', '4/1', '5/1']);
  });

  it.each(['durable', 'live'])('retryLater surfaces a %s post again, and not before its delay', async (source) => {
    const { reader, send } = await joined();
    if (source === 'live') await fixture.unserve();
    await send(1, 1);
    const next = loopOf(reader);
    const post = await next();
    await expect(post.retryLater({ delayMs: -1 })).rejects.toMatchObject({ code: 'client.delay' });
    const since = performance.now();
    await post.retryLater({ delayMs: 600 });
    expect(await next()).toMatchObject({ message: post.message, source, attempt: 2 });
    expect(performance.now() - since).toBeGreaterThan(590);
  });
});

it('a constant flow of posts on a live channel does not keep the client from surfacing a durable post', async () => {
  const { alice, reader, send } = await joined();
  await fixture.setClass('team.live', 'live');
  await reader.join('team.live');
  const chat = () => alice.post({ channel: 'team.live', text: 'chat' });
  for (let n = 0; n < 5; n++) await chat();
  await send(1, 1);
  const next = loopOf(reader);
  let post = await next();
  for (; !post.durable; post = await next()) await chat();
  expect([textOf(post), textOf(await next())]).toEqual(['1', 'chat']);
});

it('confirm() names the denied subject when the agent’s credential may not acknowledge copies', async () => {
  const { bob, send } = await joined();
  const { claims, pair } = bob.credential;
  const { account, signing } = fixture.mesh.keys;
  const rights = {
    ...(claims.nats as object),
    pub: { allow: [...(claims.nats.pub?.allow ?? [])], deny: ['$JS.ACK.>'] },
  };
  const jwt = await encodeUser(claims.name, pair, account, rights, { signer: signing });
  const journal = new TestJournal();
  const next = loopOf(await fixture.connect(bob, { creds: credsText({ jwt, pair }), journal }));
  await send(1, 1);
  expect(await (await next()).confirm()).toEqual({ kind: 'unanswered', why: expect.stringContaining('$JS.ACK.') });
  expect(journal.count('client.ack-denied')).toBe(1);
});

it('read({ follow: true }) logs that its JetStream consumer was deleted, and continues once it is recreated', async () => {
  const { reader, send, consumer, journal } = await joined();
  const coming = loopOf(reader)();
  await until(async () => (await consumer.info()).num_waiting > 0, 'nobody pulls');
  await consumer.remove();
  await until(() => journal.count('client.durable-missing') === 1, 'it says nothing');
  await consumer.create();
  await send(1, 1);
  expect(await (await coming).confirm()).toEqual({ kind: 'confirmed' });
});

import { createHmac } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { type Agent, connectAgent } from '../../../src/client/client.ts';
import { WINDOW } from '../../../src/client/posting/outbox.ts';
import { readJson } from '../../../src/domain/wire/message.ts';
import { buckets } from '../../../src/domain/wire/subjects.ts';
import { credsText } from '../../../src/services/credential.ts';
import { readRow } from '../../../src/services/nats/rows/rows.ts';
import {
  connectAsAccount,
  fixtureOfEachTest,
  freezeBroker,
  readAll,
  textOf,
  untilHandedOff,
} from '../../support/agents.ts';
import { startMesh } from '../../support/mesh.ts';
import { until } from '../../support/until.ts';

const fixture = fixtureOfEachTest();
const CHANNEL = 'team.general';

describe('posting', () => {
  it('post() reports "durable" with a daemon, "queued" without one, and "live" on a channel that is not durable', async () => {
    const alice = await fixture.connect(await fixture.add('alice'));
    expect((await alice.post({ channel: CHANNEL, text: 'no daemon' })).delivery).toBe('queued');
    await fixture.serve();
    expect((await alice.post({ channel: CHANNEL, text: 'daemon' })).delivery).toBe('durable');
    await fixture.setClass('team.live', 'live');
    expect((await alice.post({ channel: 'team.live', text: 'live' })).delivery).toBe('live');
  });

  it('post() refuses a post whose copy would be too large, but accepts the same text where no copy is made', async () => {
    const alice = await fixture.connect(await fixture.add('alice'));
    await fixture.setClass('team.live', 'live');
    const text = 'x'.repeat(1_048_576 - 1_500);
    const refusal = { code: 'post.refused', message: expect.stringMatching(/has 1047\d+ bytes.*leaves 10470\d+ for/) };
    await expect(alice.post({ channel: CHANNEL, text })).rejects.toMatchObject(refusal);
    await expect(alice.post({ channel: 'team.live', text, mentions: ['bob'] })).rejects.toMatchObject(refusal);
    expect(await alice.post({ channel: 'team.live', text })).toMatchObject({ delivery: 'live', seq: 1 });
  });

  it('post() reports a repeated id on one channel as a duplicate, but not a repeated empty id', async () => {
    const alice = await fixture.connect(await fixture.add('alice'));
    const first = await alice.post({ channel: CHANNEL, text: 'one', id: 'same' });
    const again = await alice.post({ channel: CHANNEL, text: 'one', id: 'same' });
    expect([first.duplicate, again]).toEqual([false, { ...first, duplicate: true }]);
    const elsewhere = await alice.post({ channel: 'team.other', text: 'one', id: 'same' });
    expect(elsewhere.duplicate).toBe(false);
    const [a, b] = [
      await alice.post({ channel: CHANNEL, text: 'a', id: '' }),
      await alice.post({ channel: CHANNEL, text: 'b', id: '' }),
    ];
    expect([a.duplicate, b.duplicate, (b.seq ?? 0) - (a.seq ?? 0)]).toEqual([false, false, 1]);
  });

  it('post() derives the broker’s deduplication id by a fixed formula, so that a repeat after an upgrade is still a duplicate', async () => {
    const added = await fixture.add('alice');
    const { seq } = await (await fixture.connect(added)).post({ channel: CHANNEL, text: 'one', id: 'p1' });
    const delivery = await fixture.mesh.connect('delivery');
    const stored = await delivery.request('$JS.API.DIRECT.GET.CHAT_main', JSON.stringify({ seq }), { timeout: 30_000 });
    const id = createHmac('sha256', added.credential.pair.seed).update('["local.alice","team.general","p1"]');
    expect(stored.headers?.get('Nats-Msg-Id')).toBe(id.digest('base64url').slice(0, 16));
  });

  it('a post that the broker denies fails with post.denied, and nothing is stored', async () => {
    const alice = await fixture.connect(await fixture.add('alice', { post: ['team.general'] }));
    await expect(alice.post({ channel: 'team.other', text: 'x' })).rejects.toMatchObject({
      code: 'post.denied',
      facts: { channel: 'team.other', subject: 'cotal.main.chat.local.alice.team.other' },
    });
    expect((await alice.post({ channel: CHANNEL, text: 'x' })).seq).toBe(1);
  });

  it('post() and ask() say what a request must look like', async () => {
    const alice = await fixture.connect(await fixture.add('alice'));
    for (const verb of ['post', 'ask']) {
      await expect(alice[verb](CHANNEL, 'x')).rejects.toThrow(
        `to ${CHANNEL} is invalid: it must be one object, as in {`,
      );
      await expect(alice[verb]()).rejects.toMatchObject({ code: 'post.malformed' });
      await expect(alice[verb]({ text: 'x' })).rejects.toThrow('it has neither a channel nor "to"');
    }
  });

  it('post() rejects a wildcard channel and empty, malformed or oversized content', async () => {
    const alice = await fixture.connect(await fixture.add('alice'));
    await expect(alice.post({ channel: 'team.*', text: 'x' })).rejects.toMatchObject({ code: 'name.channel.wildcard' });
    await expect(alice.post({ channel: CHANNEL })).rejects.toMatchObject({ code: 'post.malformed' });
    await expect(alice.post({ channel: CHANNEL, text: '' })).rejects.toMatchObject({ code: 'post.malformed' });
    const parts = [{ kind: 'artifact', name: 'a', mediaType: 'b', digest: 'md5:1', size: 1 }] as never;
    await expect(alice.post({ channel: CHANNEL, parts })).rejects.toMatchObject({ code: 'post.malformed' });
    await expect(alice.post({ channel: CHANNEL, text: 'x'.repeat(1_100_000) })).rejects.toMatchObject({
      code: 'post.refused',
    });
  });

  it('a post that the broker does not answer fails with post.unanswered, and is safe to repeat with its id', async () => {
    const alice = await fixture.connect(await fixture.add('alice'), { timeoutMs: 2_000 });
    await freezeBroker(fixture.mesh);
    const lost = alice.post({ channel: CHANNEL, text: 'x', id: 'x' });
    await expect(lost).rejects.toMatchObject({ code: 'post.unanswered' });
    fixture.mesh.thaw();
    expect(await alice.post({ channel: CHANNEL, text: 'x', id: 'x' })).toMatchObject({ seq: 1, duplicate: true });
  });

  it('an import outlasts a restart of the broker, and each post is stored once and in order', async () => {
    const alice = await fixture.connect(await fixture.add('alice'), { timeoutMs: 60_000 });
    const texts = Array.from({ length: 3 * WINDOW.posts }, (_, nth) => String(nth));
    await freezeBroker(fixture.mesh);
    const importing = Promise.allSettled(texts.map((text) => alice.post({ channel: CHANNEL, text })));
    await fixture.mesh.killBroker();
    await until(() => alice.whyCutOff, 'alice is still connected');
    await fixture.mesh.startBroker();
    const outcomes = (await importing).map(({ value, reason }) => reason?.code ?? `${value.seq} ${value.delivery}`);
    expect(outcomes).toEqual(texts.map((_, nth) => `${nth + 1} queued`));
  });

  it('a signal or close() ends the wait of posts for a lost connection', async () => {
    const alice = await fixture.connect(await fixture.add('alice'), { timeoutMs: 60_000 });
    const stop = new AbortController();
    await freezeBroker(fixture.mesh);
    const codeOf = (options = {}) => alice.post({ channel: CHANNEL, text: 'x' }, options).catch(({ code }) => code);
    const aborted = codeOf({ signal: stop.signal });
    const others = Array.from({ length: 2 * WINDOW.posts }, () => codeOf());
    await fixture.mesh.killBroker();
    await until(() => alice.whyCutOff, 'alice is still connected');
    stop.abort();
    expect(await aborted).toBe('post.unanswered');
    await alice.close();
    expect(new Set(await Promise.all(others))).toEqual(new Set(['post.unanswered']));
  });

  it('a mention on a live channel surfaces once to an agent that was offline', async () => {
    await fixture.setClass('team.live', 'live');
    const [alice, bob] = [await fixture.connect(await fixture.add('alice')), await fixture.add('Bob')];
    // A daemon that starts has read every row; one that runs may meet the post before the rows.
    await fixture.serve();
    await alice.post({ channel: 'team.live', text: 'hello', mentions: [' BOB ', 'bob'] });
    const back = await fixture.connect(bob);
    await untilHandedOff(back, 1);
    const read = await readAll(back, { idleMs: 0 });
    expect(read.map(textOf)).toEqual(['hello']);
    expect(read[0]?.message.mentions).toEqual(['bob']);
  });

  it('the client does not surface an agent’s own posts', async () => {
    await fixture.serve();
    const alice = await fixture.connect(await fixture.add('alice'));
    await alice.join(CHANNEL);
    await alice.post({ channel: CHANNEL, text: 'mine' });
    expect(await readAll(alice, { idleMs: 300 })).toEqual([]);
  });
});

describe('the client’s requests to the daemon', () => {
  it('the client distinguishes a missing daemon (rail.silent) from a refused request (rail.refused)', async () => {
    const agent = await fixture.connect(await fixture.add('bob', { read: ['team.general'] }));
    await expect(agent.pendingCount()).rejects.toMatchObject({ code: 'rail.silent' });
    await expect(agent.history(CHANNEL)).rejects.toMatchObject({ code: 'rail.silent' });
    await fixture.serve();
    await expect(agent.history('secret')).rejects.toMatchObject({
      code: 'rail.refused',
      facts: { code: 'rail.not-readable' },
    });
    await expect(agent.history(CHANNEL, { limit: 0 })).rejects.toMatchObject({ facts: { code: 'rail.bad-args' } });
    expect(await agent.pendingCount()).toEqual({ pending: 0, handedOff: 0, oldestAgeMs: null, givenUp: 0 });
  });
});

describe('connecting', () => {
  it('a client takes its identity from its credential, and rejects a credential that is not an agent’s', async () => {
    const bob = await fixture.add('bob');
    const agent = await fixture.connect(bob);
    expect([agent.space, agent.principal, agent.member]).toEqual(['main', 'local.bob', bob.member]);
    const manager = credsText(await fixture.mesh.credsFor('manager'));
    await expect(connectAgent({ url: fixture.mesh.url, creds: manager })).rejects.toMatchObject({
      code: 'client.credential',
    });
    await expect(connectAgent({ url: fixture.mesh.url, creds: 'nonsense' })).rejects.toMatchObject({
      code: 'credential.unreadable',
    });
  });

  it('connecting to a stopped broker fails with broker.unreachable and its URL', async () => {
    const bob = await fixture.add('bob');
    await fixture.mesh.stopBroker();
    await expect(fixture.connect(bob)).rejects.toMatchObject({
      code: 'broker.unreachable',
      facts: { url: fixture.mesh.url },
    });
    await fixture.mesh.startBroker();
  });

  it('a client publishes its presence and status, and removes them when it closes', async () => {
    const bob = await fixture.add('bob');
    const agent = await fixture.connect(bob, { presence: { kind: 'agent' } });
    const looking = await connectAsAccount(fixture.mesh);
    const row = async () => {
      const read = await readRow({ connection: looking, bucket: buckets('main').presence, key: 'local.bob' });
      return read.kind === 'found' ? readJson(read.data) : read.kind;
    };
    const card = { id: 'local.bob', name: 'bob', kind: 'agent' };
    await until(async () => {
      expect(await row()).toMatchObject({ card, status: 'available', lifecycleUid: bob.member.uid });
      return true;
    }, row);
    agent.setStatus('busy');
    await until(async () => ((await row()) as { status?: unknown }).status === 'busy', row);
    await agent.close();
    await until(async () => (await row()) === 'absent', row);
  });
});

describe('an open mesh', () => {
  it('on a mesh without authentication, joins are live only and posts reach subscribers without being stored', async () => {
    const mesh = await startMesh({ open: true, space: 'dev' });
    const agents: Agent[] = [];
    const connectOpen = async (name: string) => {
      const agent = await connectAgent({ url: mesh.url, open: { space: 'dev', name } });
      agents.push(agent);
      return agent;
    };
    try {
      const [ann, ben] = [await connectOpen('ann'), await connectOpen('ben')];
      expect(await ben.join(CHANNEL)).toMatchObject({ state: 'live', reason: expect.stringContaining('live-only') });
      expect(await ann.post({ channel: CHANNEL, text: 'hi' })).toMatchObject({ seq: null, delivery: 'live' });
      expect((await readAll(ben, { limit: 1, idleMs: 5_000 })).map(textOf)).toEqual(['hi']);
      expect(await readAll(ben, { idleMs: 0 })).toEqual([]);
      expect(await ben.leave(CHANNEL)).toMatchObject({ left: true });
      await expect(ben.pendingCount()).rejects.toMatchObject({ code: 'rail.silent' });
    } finally {
      await Promise.all(agents.map((agent) => agent.close()));
      await mesh.dispose();
    }
  });
});

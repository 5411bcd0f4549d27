import { NoRespondersError, nuid, RequestError, TimeoutError } from '@nats-io/nats-core';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { railSubject, replyPrefix } from '../../../src/domain/wire/subjects.ts';
import { StreamStore } from '../../../src/services/nats/streams/stream-store.ts';
import { connectAsAccount } from '../../support/agents.ts';
import { deliverySuite } from '../../support/delivery/suite.ts';
import { until } from '../../support/until.ts';

const CHANNEL = 'team.general';

describe('requests from agents to the daemon', () => {
  const suite = deliverySuite();

  it.each([
    ['an unknown operation', 'fly', {}, 'ctl.delivery has no operation "fly"'],
    [
      'an operation that is only for managers',
      'evictPrincipals',
      { principals: ['a.b'] },
      'ctl.delivery has no operation "evictPrincipals"',
    ],
    ['a join of a wildcard channel', 'durableJoin', { channel: 'team.*' }, 'durableJoin: channel: not a channel'],
    [
      'a missing argument',
      'durableJoin',
      {},
      'durableJoin: channel: Invalid input: expected string, received undefined',
    ],
    [
      'an argument it does not know',
      'durableJoin',
      { channel: 'a', cursor: 7 },
      'durableJoin: Unrecognized key: "cursor"',
    ],
    [
      'arguments that are no object',
      'durableJoin',
      'team',
      'durableJoin: Invalid input: expected object, received string',
    ],
    [
      'a leave with a fractional generation',
      'durableLeave',
      { channel: 'a', generation: 1.5, lifecycleUid: 'x'.repeat(26) },
      'durableLeave: generation: ',
    ],
    [
      'a leave with a negative generation',
      'durableLeave',
      { channel: 'a', generation: -1, lifecycleUid: 'x'.repeat(26) },
      'durableLeave: generation: ',
    ],
    [
      'a request for more than 200 posts of history',
      'readHistory',
      { channel: 'a', limit: 201 },
      'readHistory: limit: ',
    ],
    ['a request for 0 posts of history', 'readHistory', { channel: 'a', limit: 0 }, 'readHistory: limit: '],
  ])('the daemon’s rail for agents refuses %s and names the problem', async (_, op, args, message) => {
    const bob = await suite.agent('bob');
    const reply = await bob.ask(op, args);
    expect(reply.ok).toBe(false);
    expect(reply.error?.message).toContain(message);
  });

  it('the daemon’s rail for agents refuses a request whose from.id differs from the sender in its subject', async () => {
    const bob = await suite.agent('bob');
    const reply = await bob.ask('pendingCount', {}, { from: { id: 'local.alice', name: 'alice' } });
    expect(reply.error?.message).toBe('pendingCount: from.id is "local.alice", but the subject says local.bob');
  });

  it('the daemon’s rail for agents refuses a request that is not JSON', async () => {
    const bob = await suite.agent('bob');
    const subject = railSubject(suite.mesh.space, 'delivery', bob.principal);
    const reply = await bob.connection.request(subject, 'nonsense', {
      timeout: 2_000,
      noMux: true,
      reply: `${replyPrefix(subject)}${nuid.next()}`,
    });
    expect(reply.json()).toMatchObject({ ok: false, error: { code: 'rail.bad-args' } });
  });

  it('the daemon’s rail for agents drops a request whose reply subject does not belong to the sender', async () => {
    // From the agents' account, no reply subject reaches the daemon at all.
    const inside = await connectAsAccount(suite.mesh);
    const subject = railSubject(suite.mesh.space, 'delivery', 'local.bob');
    await expect(
      inside.request(subject, JSON.stringify({ op: 'pendingCount', args: {} }), { timeout: 500 }),
    ).rejects.toThrow(TimeoutError);
    const { journal } = suite.running;
    await until(
      () => journal.count('rail.dropped') > 0,
      () => suite.running.state(),
    );
    expect(journal.told).toContainEqual({ name: 'rail.dropped', facts: { space: 'main', rail: 'delivery', subject } });
  });

  it('the daemon trims a channel’s history to the newest posts that fit one reply, and marks it incomplete', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob')];
    for (let i = 0; i < 3; i++) await alice.post(CHANNEL, { id: String(i), text: 'x'.repeat(500_000) });
    const history = await bob.asked('readHistory', { channel: CHANNEL });
    expect(history.items.map(({ seq }) => seq)).toEqual([2, 3]);
    expect(history.complete).toBe(false);
  });

  it('the daemon reads at most three of twenty large posts for a history reply that has room for one', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob')];
    const size = 600_000;
    for (let i = 0; i < 20; i++) await alice.post(CHANNEL, { id: String(i), text: 'x'.repeat(size) });
    const reads = vi.spyOn(StreamStore.prototype, 'page');
    onTestFinished(() => reads.mockRestore());
    expect((await bob.asked('readHistory', { channel: CHANNEL })).items.map(({ seq }) => seq)).toEqual([20]);
    const read = reads.mock.settledResults.flatMap(({ value }) => value?.messages ?? []);
    expect(read.filter(({ data }) => data.length > size).length).toBeLessThanOrEqual(3);
  });

  it('the daemon’s rail for agents refuses a request above 64 KiB and names its size', async () => {
    const bob = await suite.agent('bob');
    const { error } = await bob.ask('readHistory', { channel: CHANNEL, padding: 'x'.repeat(70_000) });
    expect(error?.message).toMatch(/^request: 70\d+ bytes, more than the limit of 65536/);
  });

  it('readHistory gives the last posts of a channel, oldest first, at most as many as asked for', async () => {
    const [alice, carol, bob] = [await suite.agent('alice'), await suite.agent('carol'), await suite.agent('bob')];
    for (let i = 0; i < 12; i++) {
      await (i % 2 === 0 ? alice : carol).post(CHANNEL, { text: String(i) });
      await alice.post('noise', { text: 'noise' });
    }
    for (const limit of [1, 2, 5, 11, 12, 13, 200]) {
      const { items } = await bob.asked('readHistory', { channel: CHANNEL, limit });
      const said = items.map(({ msg }) => (msg.parts[0] as { text: string }).text);
      expect(said).toEqual(Array.from({ length: 12 }, (_, i) => String(i)).slice(-limit));
    }
  });

  it('the daemon’s rail for agents does not answer once the daemon has stopped', async () => {
    const bob = await suite.agent('bob');
    await suite.running.stop();
    const asked = bob.ask('pendingCount', {}, { timeoutMs: 1_000 });
    await expect(asked).rejects.toSatisfy(
      (error: unknown) =>
        error instanceof TimeoutError || error instanceof NoRespondersError || error instanceof RequestError,
    );
    await suite.restart();
  });

  it('the daemon’s rail for agents answers all of 200 concurrent requests', async () => {
    const bob = await suite.agent('bob');
    const replies = await Promise.all(Array.from({ length: 200 }, () => bob.ask('pendingCount', {})));
    expect(replies.every((reply) => reply.ok)).toBe(true);
    await until(
      () => suite.running.daemon.tally.get('rails.requests', 'delivery') === 200,
      () => suite.running.state(),
    );
  });
});

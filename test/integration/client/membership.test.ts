import { nuid } from '@nats-io/nats-core';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Standing } from '../../../src/client/client.ts';
import { Daemon } from '../../../src/client/daemon.ts';
import { railSubject, replyPrefix } from '../../../src/domain/wire/subjects.ts';
import { TcpProxy } from '../../../src/torture/proxy.ts';
import { DEFAULTS, fixtureOfEachTest, joinDurably, readAll, textOf, untilHandedOff } from '../../support/agents.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
import { until } from '../../support/until.ts';

const fixture = fixtureOfEachTest();
const CHANNEL = 'team.general';

describe('a membership', () => {
  it('a rejoin before the leave was answered starts a new membership instead of continuing the old one', async () => {
    await fixture.serve();
    const bob = await fixture.add('bob');
    const proxy = await TcpProxy.to(fixture.mesh.url);
    const agent = await fixture.connect(bob, { url: proxy.url, timeoutMs: 2_000 });
    expect(await agent.join(CHANNEL)).toMatchObject({ state: 'durable', generation: 1 });
    proxy.hold('toClient');
    expect(await agent.leave(CHANNEL)).toMatchObject({ left: false });
    const again = agent.join(CHANNEL);
    proxy.release();
    await again;
    await until(
      () => agent.standings()[0]?.state === 'durable',
      () => agent.standings(),
    );
    expect(agent.standings()).toMatchObject([{ state: 'durable', generation: 2 }]);
    await agent.close();
    await proxy.close();
  });

  it('a rejoin holds back the posts of an unanswered leave of unknown generation, and none of the new one', async () => {
    await fixture.serve();
    const [alice, added] = [await fixture.connect(await fixture.add('alice')), await fixture.add('bob')];
    const earlier = await fixture.connect(added);
    await joinDurably(earlier, CHANNEL);
    await alice.post({ channel: CHANNEL, text: 'old' });
    await untilHandedOff(earlier, 1);
    await earlier.close();

    const { request } = Daemon.prototype;
    const [joined, heard] = [Promise.withResolvers(), Promise.withResolvers()];
    let isSilent = true;
    const spy = vi.spyOn(Daemon.prototype, 'request').mockImplementation(async function (this: Daemon, op, ...rest) {
      if (op === 'durableLeave' && isSilent) return { kind: 'silent', why: 'timeout' };
      const answer = await request.call(this, op, ...rest);
      if (op !== 'durableJoin') return answer;
      joined.resolve();
      return heard.promise.then(() => answer);
    });
    onTestFinished(() => spy.mockRestore());
    const bob = await fixture.connect(added);
    expect(await bob.leave(CHANNEL)).toMatchObject({ left: false });
    expect(await bob.join(CHANNEL)).toMatchObject({ state: 'live' });
    expect((await readAll(bob)).map(textOf)).toEqual([]);

    isSilent = false;
    const joining = bob.join(CHANNEL);
    await joined.promise;
    await alice.post({ channel: CHANNEL, text: 'new' });
    await untilHandedOff(bob, 1);
    expect((await readAll(bob, { limit: 1 })).map((post) => [textOf(post), post.source])).toEqual([['new', 'durable']]);
    heard.resolve();
    expect(await joining).toMatchObject({ state: 'durable', generation: 2 });
  });

  it('a join without a daemon is only a live subscription, says why, and becomes durable once a daemon starts', async () => {
    const journal = new TestJournal();
    const standings: Standing[] = [];
    const carol = await fixture.add('carol');
    const agent = await fixture.connect(carol, { journal, onStanding: (standing) => standings.push(standing) });
    const joined = await agent.join(CHANNEL);
    expect(joined).toMatchObject({ channel: CHANNEL, state: 'live' });
    expect(joined.reason).toContain('no delivery daemon answers');
    expect(joined.generation).toBeUndefined();
    await until(
      () => (agent.standings()[0]?.unestablishedMs ?? 0) > 20,
      () => agent.standings(),
    );
    expect(journal.names()).toEqual(['client.plane-not-ready', 'client.unestablished']);
    await fixture.serve();
    await until(
      () => agent.standings()[0]?.state === 'durable',
      () => agent.standings(),
    );
    expect(agent.standings()[0]).toEqual({ channel: CHANNEL, state: 'durable', generation: 1, joinCursor: 0 });
    expect(standings.map(({ state }) => state)).toEqual(['live', 'durable']);
  });

  it('while no daemon runs, a joined client still gets new posts through its live subscription', async () => {
    const [alice, bob] = [
      await fixture.connect(await fixture.add('alice')),
      await fixture.connect(await fixture.add('bob')),
    ];
    await bob.join(CHANNEL);
    const posted = await alice.post({ channel: CHANNEL, text: 'live' });
    expect(posted.delivery).toBe('queued');
    const read = await readAll(bob, { limit: 1, idleMs: 5_000 });
    expect(read.map(textOf)).toEqual(['live']);
    expect(read[0]).toMatchObject({ durable: false, seq: null, source: 'live' });
  });

  it('a client warns on connect when no daemon is ready, naming its consumer, the space and the cause', async () => {
    const journal = new TestJournal();
    const bob = await fixture.add('bob');
    await fixture.connect(bob, { journal });
    expect(journal.lines()).toEqual([
      `! client: no delivery daemon is ready in space main at the moment (its lease is missing). Posts for dlv_local-bob-${bob.member.uid} stay pending, and arrive by themselves once a daemon is ready. If another plane serves this space instead, reconnect to that one: it re-binds the durable there`,
    ]);
    await fixture.serve();
    const quiet = new TestJournal();
    await fixture.connect(bob, { journal: quiet });
    expect(quiet.lines()).toEqual([]);
  });

  it('a join of a forbidden channel or with a wildcard is rejected and creates no membership', async () => {
    await fixture.serve();
    const agent = await fixture.connect(await fixture.add('bob', { read: ['team.general'] }));
    await expect(agent.join('other')).rejects.toMatchObject({ code: 'join.refused' });
    await expect(agent.join('team.*')).rejects.toMatchObject({ code: 'name.channel.wildcard' });
    expect(agent.standings().map(({ state }) => state)).toEqual(['left']);
    expect(await agent.memberships()).toEqual([]);
  });

  it('a connected member sees each post once, as its durable copy', async () => {
    await fixture.serve();
    const [alice, bob] = [
      await fixture.connect(await fixture.add('alice')),
      await fixture.connect(await fixture.add('bob')),
    ];
    await joinDurably(bob, CHANNEL);
    for (const text of ['one', 'two', 'three']) await alice.post({ channel: CHANNEL, text });
    await untilHandedOff(bob, 3);
    const read = await readAll(bob, { idleMs: 0 });
    expect(read.map((post) => [textOf(post), post.source])).toEqual([
      ['one', 'durable'],
      ['two', 'durable'],
      ['three', 'durable'],
    ]);
    await until(async () => (await bob.pendingCount()).pending === 0, 'a copy was not confirmed');
  });

  it('a connected member sees each post without an id once, as its durable copy', async () => {
    await fixture.serve();
    const alice = await fixture.connect(await fixture.add('alice'));
    const bob = await fixture.connect(await fixture.add('bob'));
    await joinDurably(bob, CHANNEL);
    for (const text of ['a', 'b']) await alice.post({ channel: CHANNEL, text, id: '' });
    await untilHandedOff(bob, 2);
    expect((await readAll(bob, { idleMs: 0 })).map((post) => [textOf(post), post.durable])).toEqual([
      ['a', true],
      ['b', true],
    ]);
  });

  it('a post too large for a durable copy surfaces from the live subscription without waiting for one', async () => {
    await fixture.serve();
    const stock = await fixture.mesh.connect((await fixture.add('alice')).credential);
    const bob = await fixture.connect(await fixture.add('bob'), { preferDurableMs: 600_000 });
    await joinDurably(bob, CHANNEL);
    const [space, from] = [fixture.mesh.space, { id: 'local.alice', name: 'alice' }];
    const text = 'x'.repeat(1_048_576 - 1_500);
    for (const id of ['', 'large']) {
      const post = { id, ts: 1, space, channel: CHANNEL, from, parts: [{ kind: 'text', text }] };
      await stock.request(`cotal.${space}.chat.${from.id}.${CHANNEL}`, JSON.stringify(post), { timeout: 30_000 });
      expect(await readAll(bob, { limit: 1, idleMs: 30_000 })).toMatchObject([{ source: 'live', message: { id } }]);
    }
  });

  it('with preferDurableMs, the client waits for a new post’s durable copy instead of surfacing it live', async () => {
    await fixture.serve();
    const alice = await fixture.connect(await fixture.add('alice'));
    const bob = await fixture.connect(await fixture.add('bob'), { preferDurableMs: 30_000 });
    await joinDurably(bob, CHANNEL);
    const reading = readAll(bob, { limit: 1, idleMs: 60_000 });
    const { seq } = await alice.post({ channel: CHANNEL, text: 'one' });
    expect(await reading).toMatchObject([{ durable: true, seq, source: 'durable' }]);
  });

  it('a membership is unchanged by a repeated join, also after a join whose answer was lost', async () => {
    await fixture.serve();
    const [alice, bob] = [await fixture.add('alice'), await fixture.add('bob')];
    const raw = await fixture.mesh.connect(bob.credential);
    const subject = railSubject('main', 'delivery', bob.principal);
    // Nobody waits for this answer: it is lost.
    raw.publish(subject, JSON.stringify({ op: 'durableJoin', args: { channel: CHANNEL } }), {
      reply: `${replyPrefix(subject)}${nuid.next()}`,
    });
    await raw.flush();
    const agent = await fixture.connect(bob);
    await until(
      async () => (await agent.memberships()).some(({ state }) => state === 'active'),
      'the join is not there',
    );
    const sender = await fixture.connect(alice);
    await sender.post({ channel: CHANNEL, text: 'one' });
    const second = await agent.join(CHANNEL);
    const third = await agent.join(CHANNEL);
    expect(second).toEqual({ channel: CHANNEL, state: 'durable', generation: 1, joinCursor: 0 });
    expect(third).toEqual(second);
    await sender.post({ channel: CHANNEL, text: 'two' });
    await untilHandedOff(agent, 2);
    expect((await readAll(agent, { idleMs: 0 })).map(textOf).sort()).toEqual(['one', 'two']);
  });

  it('a leave drops pending posts, including those already pulled, and history still has them', async () => {
    await fixture.serve();
    const [alice, bob] = [
      await fixture.connect(await fixture.add('alice')),
      await fixture.connect(await fixture.add('bob')),
    ];
    await bob.join(CHANNEL);
    await bob.leave(CHANNEL);
    expect((await bob.join(CHANNEL)).generation).toBe(2);
    for (const text of ['one', 'two', 'three']) await alice.post({ channel: CHANNEL, text });
    await untilHandedOff(bob, 3);
    // The first one is surfaced and the others are in hand when the leave is asked for.
    const reading = bob.read({ idleMs: 500 });
    await reading.next();
    expect(await bob.leave(CHANNEL)).toEqual({ channel: CHANNEL, left: true, dropped: 3 });
    const rest = [];
    for await (const post of reading) rest.push(textOf(post));
    expect(rest).toEqual([]);
    expect(await readAll(bob, { idleMs: 0 })).toEqual([]);
    const { items } = await bob.history(CHANNEL);
    expect(items.map(({ msg }) => (msg.parts[0] as { text: string }).text)).toEqual(['one', 'two', 'three']);
    expect((await bob.join(CHANNEL)).generation).toBe(3);
  });

  it('a leave closes a membership that an earlier process opened, and reports when there is none', async () => {
    await fixture.serve();
    const bob = await fixture.add('bob');
    const first = await fixture.connect(bob);
    await first.join(CHANNEL);
    await first.close();
    const second = await fixture.connect(bob);
    expect(await second.leave(CHANNEL)).toEqual({ channel: CHANNEL, left: true, dropped: 0 });
    expect(await second.memberships()).toMatchObject([{ channel: CHANNEL, state: 'left', generation: 1 }]);
    const nothing = { left: true, already: true, dropped: 0 };
    expect(await second.leave(CHANNEL)).toEqual({ channel: CHANNEL, ...nothing });
    const third = await fixture.connect(bob);
    expect(await third.leave(CHANNEL)).toEqual({ channel: CHANNEL, ...nothing });
    expect(await third.leave('team.never')).toEqual({ channel: 'team.never', ...nothing });
  });

  it('a leave without a daemon reports failure, and the client completes it once a daemon starts', async () => {
    await fixture.serve();
    const agent = await fixture.connect(await fixture.add('bob'));
    await agent.join(CHANNEL);
    await fixture.unserve();
    const left = await agent.leave(CHANNEL);
    expect(left).toMatchObject({ left: false, dropped: 0 });
    expect(left.reason).toContain('no delivery daemon answers');
    expect(agent.standings()).toMatchObject([{ state: 'leaving' }]);
    await fixture.serve();
    await until(
      () => agent.standings()[0]?.state === 'left',
      () => agent.standings(),
    );
    expect(await agent.memberships()).toMatchObject([{ state: 'left' }]);
  });

  it('a reconnecting client does not rejoin a channel that another process of its agent has left', async () => {
    await fixture.serve();
    const bob = await fixture.add('bob');
    const resident = await fixture.connect(bob);
    await resident.join(CHANNEL);
    const passing = await fixture.connect(bob);
    await passing.leave(CHANNEL);
    await fixture.mesh.restartBroker();
    await until(
      () => resident.standings()[0]?.state === 'left',
      () => resident.standings(),
    );
    await until(async () => (await resident.memberships())[0]?.state === 'left', 'it was opened again');
  });

  it('a client’s join or leave takes effect although another process of its agent changed the membership', async () => {
    await fixture.serve();
    const bob = await fixture.add('bob');
    const [resident, passing] = [await fixture.connect(bob), await fixture.connect(bob)];
    await resident.join(CHANNEL);
    await passing.leave(CHANNEL);
    expect(await resident.join(CHANNEL)).toMatchObject({ state: 'durable', generation: 2 });
    await passing.leave(CHANNEL);
    await passing.join(CHANNEL);
    expect(await resident.leave(CHANNEL)).toEqual({ channel: CHANNEL, left: true, dropped: 0 });
    expect(await resident.memberships()).toMatchObject([{ state: 'left', generation: 3 }]);
  });

  it('a joined client switches between live and durable delivery when its channel is reconfigured', async () => {
    await fixture.serve();
    const agent = await fixture.connect(await fixture.add('bob'));
    await fixture.setClass(CHANNEL, 'live');
    expect(await agent.join(CHANNEL)).toMatchObject({
      state: 'live',
      reason: expect.stringContaining('channel is live'),
    });
    await fixture.setClass(CHANNEL, 'durable');
    await until(
      () => agent.standings()[0]?.state === 'durable',
      () => agent.standings(),
    );
    await fixture.setClass(CHANNEL, 'live');
    await until(
      () => agent.standings()[0]?.state === 'live',
      () => agent.standings(),
    );
    await fixture.setClass(CHANNEL, 'durable');
    await until(
      () => agent.standings()[0]?.state === 'durable',
      () => agent.standings(),
    );
    // The defaults speak for channels without a row of their own.
    await fixture.setClass(DEFAULTS, 'live');
    expect(await agent.join('team.other')).toMatchObject({ state: 'live' });
  });

  it('history posts fetched at a join are marked as backfill, and are not delivered again as durable copies', async () => {
    const [alice, bob] = [await fixture.add('alice'), await fixture.add('bob')];
    const sender = await fixture.connect(alice);
    await fixture.serve();
    for (const text of ['old one', 'old two']) await sender.post({ channel: CHANNEL, text });
    // Two respawns with the same identity: each has the history again, and can see that it is history.
    for (let respawn = 0; respawn < 2; respawn++) {
      const agent = await fixture.connect(bob);
      await joinDurably(agent, CHANNEL, { backfill: 10 });
      const read = await readAll(agent, { idleMs: 300 });
      expect(read.map((post) => [textOf(post), post.source, post.durable])).toEqual([
        ['old one', 'backfill', false],
        ['old two', 'backfill', false],
      ]);
      await agent.close();
    }
    await sender.post({ channel: CHANNEL, text: 'new' });
    const agent = await fixture.connect(bob);
    await untilHandedOff(agent, 1);
    const read = await readAll(agent, { idleMs: 0 });
    expect(read.map((post) => [textOf(post), post.source])).toEqual([['new', 'durable']]);
  });
});

import { describe, expect, it } from 'vitest';
import { buckets, memberRowKey } from '../../../src/domain/wire/subjects.ts';
import { writeRow } from '../../../src/services/nats/rows/rows.ts';
import { texts } from '../../support/delivery/agent.ts';
import { changeAcl, leaveRow, membershipOf, owedTo } from '../../support/delivery/store.ts';
import { deliverySuite } from '../../support/delivery/suite.ts';
import { until } from '../../support/until.ts';

const CHANNEL = 'team.general';

describe('membership intervals', () => {
  const suite = deliverySuite();

  it('a new member gets no copy of the last post before its join, but gets the next post', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob')];
    const before = await alice.post(CHANNEL, { text: 'before' });
    const joined = await bob.join(CHANNEL);
    expect(joined.joinCursor).toBe(before);
    await alice.post(CHANNEL, { text: 'after' });
    expect(texts(await bob.read(1))).toEqual(['after']);
    expect(texts(await bob.take(1, 1_000))).toEqual([]);
  });

  it('the sender gets no copy of its own post', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob')];
    await alice.join(CHANNEL);
    await bob.join(CHANNEL);
    await alice.post(CHANNEL, { text: 'mine' });
    expect(texts(await bob.read(1))).toEqual(['mine']);
    expect(await owedTo(suite.mesh, await suite.mesh.connect('delivery'), alice.member)).toEqual({
      entries: 0,
      copies: 0,
    });
  });

  it('a repeated join returns the existing membership with the same join cursor', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob')];
    const first = await bob.join(CHANNEL);
    await alice.post(CHANNEL, { text: 'one' });
    expect(await bob.join(CHANNEL)).toEqual(first);
    expect(await bob.join(CHANNEL)).toEqual(first);
    expect(texts(await bob.read(1))).toEqual(['one']);
  });

  it('concurrent joins create one membership, which gets exactly the posts after its join cursor', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob')];
    const seqs = [await alice.post(CHANNEL)];
    let isJoined = false;
    const posting = (async () => {
      while (!isJoined) seqs.push(await alice.post(CHANNEL));
    })();
    const answers = await Promise.all(Array.from({ length: 10 }, () => bob.join(CHANNEL)));
    isJoined = true;
    await posting;
    seqs.push(await alice.post(CHANNEL));
    const [joined] = answers;
    for (const answer of answers) expect(answer).toEqual(joined);
    const due = seqs.filter((seq) => seq > (joined?.joinCursor ?? 0));
    expect(due.length).toBeLessThan(seqs.length);
    const taken = await bob.read(due.length);
    expect(taken.map(({ seq }) => seq).sort((a, b) => a - b)).toEqual(due);
    expect(texts(await bob.take(1, 1_000))).toEqual([]);
  });

  it('a leave drops all three unconfirmed posts, including one already pulled, and none surfaces afterwards', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob')];
    await bob.join(CHANNEL);
    for (const text of ['one', 'two', 'three']) await alice.post(CHANNEL, { text });
    const [taken] = await bob.take(1);
    expect(taken?.text).toBe('one');
    // What the writer has not been given yet is not owed yet, and not counted.
    await until(
      async () => (await bob.asked('pendingCount', {})).pending === 3,
      () => suite.running.state(),
    );
    expect(await bob.leave(CHANNEL)).toEqual({ left: true, dropped: 3 });
    expect(await taken?.message.ackAck()).toBe(true);
    expect(texts(await bob.take(3, 1_000))).toEqual([]);
    const delivery = await suite.mesh.connect('delivery');
    expect(await owedTo(suite.mesh, delivery, bob.member)).toEqual({ entries: 0, copies: 0 });
    const history = await bob.asked('readHistory', { channel: CHANNEL });
    expect(history.items.map(({ msg }) => (msg.parts[0] as { text: string }).text)).toEqual(['one', 'two', 'three']);
    expect(history.complete).toBe(true);
  });

  it('a repeated leave is harmless, and cannot end the membership of a later join', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob')];
    await bob.join(CHANNEL);
    expect(await bob.leave(CHANNEL)).toEqual({ left: true, dropped: 0 });
    expect(await bob.leave(CHANNEL)).toEqual({ left: true, dropped: 0 });
    expect(await bob.join(CHANNEL)).toMatchObject({ durable: true, generation: 2 });
    expect(await bob.leave(CHANNEL, 1)).toMatchObject({ left: false, dropped: 0 });
    await alice.post(CHANNEL, { text: 'still here' });
    expect(texts(await bob.read(1))).toEqual(['still here']);
    const late = await bob.ask('durableLeave', { channel: CHANNEL, generation: 7, lifecycleUid: bob.member.uid });
    expect(late).toMatchObject({
      ok: true,
      data: { left: false, reason: 'generation 7 does not exist, the last one is 2' },
    });
  });

  it('after a rejoin, posts between leave and join are not copied', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob')];
    await bob.join(CHANNEL);
    await bob.leave(CHANNEL);
    await alice.post(CHANNEL, { text: 'between' });
    await bob.join(CHANNEL);
    await alice.post(CHANNEL, { text: 'after' });
    expect(texts(await bob.read(1))).toEqual(['after']);
    expect(texts(await bob.take(1, 1_000))).toEqual([]);
  });

  it('a join of a channel that the agent may not read is refused with the reason, but a leave of it is accepted', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob', { read: ['team.>'] })];
    expect(await bob.join('secret.plans')).toMatchObject({
      durable: false,
      reason: 'the read ACL does not cover this channel',
    });
    await bob.join(CHANNEL);
    await alice.post(CHANNEL, { text: 'one' });
    await until(async () => (await bob.asked('pendingCount', {})).handedOff === 1, 'the hand-off');
    await changeAcl(suite.mesh, bob.member, (row) => ({ ...row, allowSubscribe: [], revision: 2 }));
    expect(await bob.leave(CHANNEL)).toMatchObject({ left: true });
    const row = await membershipOf(suite.mesh, await suite.mesh.connect('delivery'), CHANNEL, bob.member);
    expect(row).toMatchObject({ state: 'left', generation: 1 });
  });

  it('a join and a leave are refused with the reason when the membership row is unreadable, and leave it as is', async () => {
    const bob = await suite.agent('bob');
    const connection = await suite.mesh.connect('delivery');
    const address = { connection, bucket: buckets(suite.mesh.space).members, key: memberRowKey(CHANNEL, bob.member) };
    await writeRow({ ...address, value: { torn: true } });
    const reason = 'the row of this membership cannot be read';
    expect(await bob.join(CHANNEL)).toMatchObject({ durable: false, reason });
    expect(await bob.leave(CHANNEL)).toEqual({ left: false, dropped: 0, reason });
    expect(await membershipOf(suite.mesh, connection, CHANNEL, bob.member)).toEqual({ torn: true });
  });

  it('a restarted daemon completes a half-finished join, and delivers the posts sent since that join began', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob')];
    const joinCursor = await alice.post(CHANNEL, { text: 'before' });
    for (const text of ['one', 'two']) await alice.post(CHANNEL, { text });
    await until(
      () => suite.running.daemon.tally.get('posts.settled') === 3,
      () => suite.running.state(),
    );
    await suite.running.stop();
    await leaveRow(suite.mesh, { channel: CHANNEL, member: bob.member, state: 'pending', joinCursor });
    await suite.restart();
    expect(texts(await bob.read(2))).toEqual(['one', 'two']);
    const row = await membershipOf(suite.mesh, await suite.mesh.connect('delivery'), CHANNEL, bob.member);
    expect(row).toMatchObject({ state: 'active', generation: 1, joinCursor });
  });

  it('posts sent before a leave never surface when the writer gets to them only after the leave', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob')];
    const { joinCursor = 0 } = await bob.join(CHANNEL);
    await suite.running.stop();
    let leaveCursor = 0;
    for (const text of ['one', 'two', 'three']) leaveCursor = await alice.post(CHANNEL, { text });
    await leaveRow(suite.mesh, { channel: CHANNEL, member: bob.member, state: 'left', joinCursor, leaveCursor });
    await suite.restart();
    const delivery = await suite.mesh.connect('delivery');
    await until(
      async () =>
        suite.running.daemon.tally.get('copies.stored') === 3 &&
        (await owedTo(suite.mesh, delivery, bob.member)).entries === 0,
      () => suite.running.state(),
    );
    expect(suite.running.daemon.tally.get('copies.handed-off')).toBe(0);
    expect(texts(await bob.take(1, 1_000))).toEqual([]);
  });
});

/** The bridge over a space and a disk of the test's own. Longer than 300 lines: one set-up of both serves all of it. */
import { afterEach, describe, expect, it, vi } from 'vitest';
import type { Member } from '../../../src/domain/names.ts';
import { bridgedChannel, bridgedPost, coverBridged, parseMap, segment } from '../../../src/domain/provider/bridge.ts';
import type { HostedInbox } from '../../../src/domain/provider/hosted-inbox.ts';
import { type BridgeMarks, Marks } from '../../../src/domain/provider/marks.ts';
import { Withdrawals } from '../../../src/domain/provider/withdrawals.ts';
import { Bridge } from '../../../src/provider/link/bridge.ts';
import type { Delivery } from '../../../src/provider/link/ports.ts';
import { Tally } from '../../../src/services/tally.ts';
import { until } from '../../support/until.ts';

const member: Member = { owner: 'local', actor: 'ann', uid: 'a'.repeat(26) };
const later: Member = { ...member, uid: 'b'.repeat(26) };
const other: Member = { owner: 'local', actor: 'bob', uid: 'c'.repeat(26) };

/**
 * A space in memory: entries by their sequence; `stored` answers in order, then with entries. `readers`: the lifecycle of each
 * actor that reads; an entry of any other one is removed when it is met.
 */
class Space implements HostedInbox {
  readonly entries = new Map<number, string>();
  readonly answers: Awaited<ReturnType<HostedInbox['store']>>[] = [];
  readonly readers = new Map([member, other].map((each) => [each.actor, each]));
  /** What all of them may read. */
  read: readonly string[] = ['hosted.>'];
  isSilent = false;
  hasDaemon = true;
  answersWithdrawals = true;
  life = 'first';
  connection = 1;
  revision = 1;
  /** By id, each half a sequence behind the last entry of its time. */
  readonly witnesses = new Map<string, { agentId: string; seq: number }>();
  #next = 1;
  readonly #uids = new Map<number, string>();

  async store({ posts, member, witness }) {
    if (this.answers.length > 0) return this.answers.shift();
    const entrySeqs = posts.map(({ msgId }) => this.put(msgId, member));
    await this.storeWitness({ witness });
    return { kind: 'stored', entrySeqs };
  }

  async storeWitness({ witness: { id, agentId } }) {
    this.witnesses.set(id, { agentId, seq: this.#next - 0.5 });
    return { kind: 'done' };
  }

  async lostWitnesses({ ids, after }) {
    return { kind: 'read', ids: new Set([...ids].filter((id) => !(this.witnesses.get(id)?.seq > after))) };
  }

  async removeWitnesses({ agentId, upTo }) {
    for (const [id, each] of this.witnesses)
      if (each.agentId === agentId && each.seq <= upTo) this.witnesses.delete(id);
    return { kind: 'done' };
  }

  put(msgId: string, { uid } = member) {
    this.entries.set(this.#next, msgId);
    this.#uids.set(this.#next, uid);
    return this.#next++;
  }

  async list({ member: { uid } }) {
    const own = [...this.entries].filter(([seq]) => this.#uids.get(seq) === uid);
    return { kind: 'read', entries: new Map(own.map(([entrySeq, id]) => [id, { entrySeq, channel: 'hosted.n1.dm' }])) };
  }

  /** The broker starts again without the entries from this sequence on. */
  lose(from: number) {
    for (const seq of this.entries.keys()) if (seq >= from) this.entries.delete(seq);
    for (const [id, { seq }] of this.witnesses) if (seq >= from) this.witnesses.delete(id);
    this.#next = from;
    this.reconnect();
  }

  reconnect() {
    this.connection++;
  }

  async living({ member: { actor } }: { member: Member }) {
    const reader = this.readers.get(actor);
    if (reader === undefined) return { kind: 'nobody' as const };
    const grant = { kind: 'grant' as const, name: actor, allow: this.read, issued: this.read, revision: this.revision };
    return {
      kind: 'living' as const,
      member: reader,
      grant,
      life: this.life,
      lastSeq: this.#next - 0.5,
      connection: this.connection,
    };
  }

  /** Ids of what lies there for a lifecycle. */
  for = ({ uid }: Member) => [...this.entries].filter(([seq]) => this.#uids.get(seq) === uid).map(([, id]) => id);

  retire({ actor, uid }: Member): void {
    this.readers.delete(actor);
    for (const seq of this.entries.keys()) if (this.#uids.get(seq) === uid) this.entries.delete(seq);
  }

  async gone({ entrySeqs }: { entrySeqs: readonly number[] }) {
    if (this.isSilent) return { kind: 'silent' as const, why: 'timeout' };
    return { kind: 'read' as const, entrySeqs: entrySeqs.filter((seq) => !this.entries.has(seq)) };
  }
}

/** What is on disk outlives a bridge. `fails`: what the next calls meet, in order. */
class Disk {
  readonly kept = new Map<string, BridgeMarks>();
  readonly #withdrawn = [];
  readonly withdrawals = {
    read: () => new Withdrawals(this.#withdrawn),
    add: async (added) => void this.#withdrawn.push(...added),
  };
  readonly fails: { read: string[]; write: string[] } = { read: [], write: [] };
  read = (agentId: string) => {
    this.#meet(this.fails.read);
    return this.kept.get(agentId);
  };
  write = (agentId: string, marks: BridgeMarks) => {
    this.#meet(this.fails.write);
    this.kept.set(agentId, structuredClone(marks));
  };
  append = (agentId: string, changes) => {
    const marks = new Marks(this.kept.get(agentId));
    for (const change of changes) marks.apply(change);
    this.write(agentId, marks.whole());
  };
  #meet(planned: string[]): void {
    const code = planned.shift();
    if (code !== undefined) throw new Error(code);
  }
}

describe('the bridge that stores provider plane messages as entries for local members', () => {
  const bridges: Bridge[] = [];
  const confirmed: number[] = [];
  const handedOff: string[] = [];
  const told: { event: string; facts: Record<string, unknown> }[] = [];
  afterEach(async () => {
    for (const bridge of bridges.splice(0)) await bridge.stop();
    confirmed.splice(0);
    handedOff.splice(0);
    told.splice(0);
  });
  const bridgeTo = (inbox: Space, marks = new Disk(), pollMs = 5) => {
    inbox.reconnect();
    const bridge = new Bridge({
      inbox,
      members: new Map([
        ['Ann', member],
        ['Bob', other],
      ]),
      space: 'main',
      node: 'n1',
      marks,
      withdrawals: marks.withdrawals,
      journal: { tell: (event, ...[facts]) => void told.push({ event, facts: { ...facts } }) },
      tally: new Tally(),
      daemon: {
        async handOff({ actor }) {
          if (!inbox.hasDaemon) return { kind: 'silent', why: 'no daemon' };
          handedOff.push(actor);
          return { kind: 'done' };
        },
        async withdraw(_, entries) {
          if (!inbox.answersWithdrawals) return { kind: 'silent', why: 'slow daemon' };
          for (const { entrySeq } of entries) inbox.entries.delete(entrySeq);
          return { kind: 'done' };
        },
      },
      pollMs,
    });
    bridges.push(bridge);
    return bridge;
  };
  const deliver = (seq: number, ended = new AbortController()): Delivery => ({
    agentId: 'a1',
    agent: 'Ann',
    seq,
    msgId: `m${seq}`,
    mode: 'wait',
    payload: { type: 'message', data: { text: 'x' } },
    isRepeat: false,
    ended: ended.signal,
    confirm: () => void confirmed.push(seq),
    skip: async () => ({ kind: 'recorded' }),
  });

  it('it acknowledges a message to the provider plane only after its entry is confirmed or removed', async () => {
    const space = new Space();
    const bridge = bridgeTo(space);
    for (const seq of [1, 2, 3]) bridge.take(deliver(seq));
    await until(() => space.entries.size === 3, 'they are stored');
    space.entries.delete(2);
    await until(
      () => confirmed.length === 1,
      () => confirmed,
    );
    expect(confirmed).toEqual([2]);
    space.entries.clear();
    await until(
      () => confirmed.length === 3,
      () => confirmed,
    );
    expect(bridge.owed).toBe(0);
  });

  it('it notifies the daemon of each new entry once, and again after its own restart', async () => {
    const space = new Space();
    const disk = new Disk();
    const first = bridgeTo(space, disk);
    first.take(deliver(1));
    await until(() => handedOff.length > 0, 'the daemon is told');
    space.entries.clear();
    await until(() => confirmed.length === 1, 'it is confirmed');
    expect(handedOff).toEqual(['ann']);
    first.take(deliver(2));
    await until(() => handedOff.length === 2, 'the daemon is told of the next one');
    await first.stop();
    bridgeTo(space, disk).take(deliver(2));
    await until(() => handedOff.length === 3, 'the daemon is told again');
  });

  it('it notifies the daemon without waiting for a poll, in a single call of messages that arrive together', async () => {
    const space = new Space();
    const bridge = bridgeTo(space, new Disk(), 3_600_000);
    for (const seq of [1, 2]) bridge.take(deliver(seq));
    await until(() => handedOff.length > 0, 'the daemon is told');
    space.entries.clear();
    await until(() => confirmed.length === 2, 'both are acknowledged');
    expect(handedOff).toEqual(['ann']);
  });

  const heldUpBy = (why: string) => until(() => told.some(({ facts }) => facts.why === why), why);

  it('it notifies the daemon again until it answers', async () => {
    const space = new Space();
    space.hasDaemon = false;
    bridgeTo(space).take(deliver(1));
    await heldUpBy('no daemon');
    space.hasDaemon = true;
    await until(() => handedOff.length === 1, 'the daemon is told');
    expect(space.for(member)).toEqual(['m1']);
  });

  it.each(['second', 'first'])(
    'it waits for the rebuild of INBOX (%s life), and stores what that did not bring back',
    async (life) => {
      const space = new Space();
      const bridge = bridgeTo(space);
      for (const seq of [1, 2, 3]) bridge.take(deliver(seq));
      await until(() => bridge.owed === 3, 'they are stored');
      Object.assign(space, { life, hasDaemon: false }).lose(1);
      bridge.take(deliver(4));
      await heldUpBy('no daemon');
      for (const id of ['x', 'y', 'z']) space.entries.delete(space.put(id, other));
      space.put('m1');
      space.hasDaemon = true;
      await until(() => space.for(member).includes('m4'), 'the last one is stored');
      expect([space.for(member), confirmed]).toEqual([['m1', 'm2', 'm3', 'm4'], []]);
    },
  );

  it('it stores again what INBOX has lost at its end', async () => {
    const space = new Space();
    const bridge = bridgeTo(space);
    for (const seq of [1, 2, 3]) bridge.take(deliver(seq));
    await until(() => bridge.owed === 3, 'they are stored');
    space.lose(2);
    await until(() => space.entries.size === 3, 'they are stored again');
    expect([space.for(member), confirmed]).toEqual([['m1', 'm2', 'm3'], []]);
  });

  it('it stores a lost end again that is filled while it waits for a daemon', async () => {
    const { space, second } = await afterOneOfTwo();
    Object.assign(space, { hasDaemon: false }).lose(2);
    second.take(deliver(2));
    await heldUpBy('no daemon');
    space.put('x', other);
    Object.assign(space, { hasDaemon: true }).lose(3);
    expect(await outcomeIn(space)).toEqual([['m2'], [1]]);
  });

  it('it stores a lost end again that it has filled itself for another agent', async () => {
    const { space, second } = await afterOneOfTwo();
    space.lose(2);
    second.take({ ...deliver(7), agentId: 'b1', agent: 'Bob' });
    await until(() => second.owed === 1, 'that of the other agent is stored');
    second.take(deliver(2));
    expect(await outcomeIn(space)).toEqual([['m2'], [1]]);
  });

  it.each([
    ['acknowledges a missing entry after one new grant that covers it', 2, [[], [1, 2]]],
    ['stores a missing entry again after two new grants, of which the first may have refused it', 3, [['m2'], [1]]],
  ])('it %s', async (_, revision, outcome) => {
    const { space, second } = await afterOneOfTwo();
    Object.assign(space, { revision }).entries.clear();
    second.take(deliver(2));
    expect(await outcomeIn(space)).toEqual(outcome);
  });

  it('it acknowledges an entry that has outlasted two new grants', async () => {
    const { space, second } = await afterOneOfTwo();
    space.revision = 3;
    second.take(deliver(2));
    await until(() => second.owed === 1, 'it is found');
    space.entries.clear();
    space.reconnect();
    expect(await outcomeIn(space)).toEqual([[], [1, 2]]);
  });

  it.each(['has withdrawn', 'was killed while it withdrew'])(
    'it stores a message again that comes with a new number after it %s its entry',
    async (when) => {
      const { space, second } = await afterOneOfTwo();
      if (when !== 'has withdrawn') space.entries.clear();
      second.certified({ agentId: 'a1', agent: 'Ann', cursor: 2 });
      await until(() => space.entries.size === 0, 'it is withdrawn');
      second.take({ ...deliver(3), msgId: 'm2' });
      expect(await outcomeIn(space)).toEqual([['m2'], [1]]);
    },
  );

  it('it stores a renumbered message again whose entry the daemon withdraws after the request has timed out', async () => {
    const { space, second } = await afterOneOfTwo();
    space.answersWithdrawals = false;
    second.certified({ agentId: 'a1', agent: 'Ann', cursor: 2 });
    await heldUpBy('slow daemon');
    told.splice(0);
    second.take({ ...deliver(3), msgId: 'm2' });
    await until(() => told.length + second.owed > 0, 'a round has seen it');
    Object.assign(space, { answersWithdrawals: true }).entries.clear();
    expect(await outcomeIn(space)).toEqual([['m2'], [1]]);
  });

  it('it stores no renumbered message while its old mark is on disk', async () => {
    const { space, disk, second } = await afterOneOfTwo();
    disk.fails.write = Array(100_000).fill('EIO');
    second.certified({ agentId: 'a1', agent: 'Ann', cursor: 2 });
    second.take({ ...deliver(3), msgId: 'm2' });
    await until(() => disk.fails.write.length < 99_995, 'several rounds have failed');
    expect(space.for(member)).toEqual([]);
    disk.fails.write = [];
    expect(await outcomeIn(space)).toEqual([['m2'], [1]]);
  });

  it('it stores an entry again that it found without a mark under a grant that refused it', async () => {
    const space = Object.assign(new Space(), { read: ['team'], revision: 2 });
    space.put('m1');
    const bridge = bridgeTo(space);
    bridge.take(deliver(1));
    await until(() => bridge.owed === 1, 'it is found');
    Object.assign(space, { read: ['hosted.>'], revision: 3 }).entries.clear();
    await until(() => space.entries.size + confirmed.length > 0, 'it is stored or acknowledged');
    expect([space.for(member), confirmed]).toEqual([['m1'], []]);
  });

  it.each([
    ['before it connects', false],
    ['while it stays connected, as to a node of a cluster', true],
  ])('it stores a lost end again that others fill %s', async (_, isConnected) => {
    const { space, second } = await afterOneOfTwo();
    second.take(deliver(2));
    if (isConnected) await until(() => second.owed === 1, 'it is found');
    const { connection } = space;
    space.lose(2);
    space.connection = connection;
    for (const id of ['x', 'y']) space.entries.delete(space.put(id, other));
    expect(await outcomeIn(space)).toEqual([['m2'], [1]]);
  });

  it('it acknowledges an entry that has outlasted its witness, once that entry is confirmed', async () => {
    const { space, second } = await afterOneOfTwo();
    space.witnesses.clear();
    second.take(deliver(2));
    await until(() => second.owed === 1, 'it is found');
    space.entries.clear();
    expect(await outcomeIn(space)).toEqual([[], [1, 2]]);
  });

  it('it removes old witnesses during a flow, and the last one with the last entry', async () => {
    const space = new Space();
    const bridge = bridgeTo(space);
    for (let seq = 1; seq <= 40; seq++) {
      bridge.take(deliver(seq));
      await until(() => space.entries.has(seq), 'it is stored');
      space.entries.delete(seq - 1);
      await until(() => confirmed.length === seq - 1, 'the one before it is acknowledged');
    }
    expect(space.witnesses.size).toBeLessThan(20);
    space.entries.clear();
    await until(() => space.witnesses.size === 0, 'none is left');
    expect(confirmed).toHaveLength(40);
  });

  it('a new message does not end its pause after a failure', async () => {
    const space = new Space();
    space.answers.push({ kind: 'silent', why: 'timeout' });
    const bridge = bridgeTo(space, new Disk(), 3_600_000);
    bridge.take(deliver(1));
    await heldUpBy('timeout');
    bridge.take(deliver(2));
    bridge.take({ ...deliver(7), agentId: 'b1', agent: 'Bob' });
    await until(() => space.for(other).length === 1, 'that of the other agent is stored');
    expect(space.for(member)).toEqual([]);
  });

  /** The member's entries and the acknowledgements, once the second message is among either. */
  async function outcomeIn(space: Space) {
    await until(() => space.for(member).length + confirmed.length > 1, 'it is stored or acknowledged');
    return [space.for(member), confirmed];
  }

  it('it stores nothing twice with marks of version 2, or for an entry whose mark was never written', async () => {
    const [space, disk] = [new Space(), new Disk()];
    const mark = (id: string) => ({ entrySeq: space.put(id), member: `local.ann.${member.uid}` });
    disk.kept.set('a1', { settled: ['m1'], held: { m2: mark('m2'), m3: mark('m3') } });
    space.put('m4');
    space.entries.delete(1);
    const bridge = bridgeTo(space, disk);
    for (const seq of [1, 2, 3, 4, 5]) bridge.take(deliver(seq));
    await until(() => confirmed.length === 2, 'the confirmed ones are acknowledged');
    expect([confirmed, space.for(member)]).toEqual([
      [1, 2],
      ['m3', 'm4', 'm5'],
    ]);
    expect(disk.kept.get('a1').held.m3).toMatchObject({ entrySeq: 2, witness: expect.any(String), seq: 3 });
  });

  it('it withdraws what the server has skipped while the link was down', async () => {
    const { space, second } = await afterOneOfTwo();
    second.certified({ agentId: 'a1', agent: 'Ann', cursor: 2 });
    second.take(deliver(3));
    await until(() => !space.for(member).includes('m2'), 'it is withdrawn');
    expect(space.for(member)).toEqual(['m3']);
  });

  it('it does not withdraw a message whose number a restored server has given to a skipped one', async () => {
    const { space, second } = await afterOneOfTwo();
    second.take({ ...deliver(2), msgId: 'new2' });
    await until(() => second.owed === 1, 'it is stored');
    second.certified({ agentId: 'a1', agent: 'Ann', cursor: 2 });
    await until(() => !space.for(member).includes('new2'), 'it is withdrawn');
    expect(space.for(member)).toEqual(['m2']);
  });

  /** The broker stored a message, but its answer was lost. `next`: the bridge that goes on. */
  async function afterUnansweredStore({ restarts }: { restarts: boolean }) {
    const [space, disk, connection] = [new Space(), new Disk(), new AbortController()];
    vi.spyOn(space, 'store').mockImplementationOnce(async () => {
      space.put('m1');
      connection.abort();
      // Like a killed link, it writes nothing more.
      if (restarts) disk.fails.write = Array(1_000).fill('EIO');
      return { kind: 'silent', why: 'timeout' };
    });
    const first = bridgeTo(space, disk);
    first.take(deliver(1, connection));
    await until(() => space.entries.size === 1, 'it is stored');
    if (!restarts) return { space, disk, next: first };
    await first.stop();
    disk.fails.write = [];
    return { space, disk, next: bridgeTo(space, disk) };
  }

  it.each([true, false])(
    'it withdraws a skipped message that was stored without an answer (after a restart: %s)',
    async (restarts) => {
      const { space, disk, next } = await afterUnansweredStore({ restarts });
      space.put('of another link');
      next.certified({ agentId: 'a1', agent: 'Ann', cursor: 1 });
      next.take(deliver(2));
      await until(() => next.owed === 1, 'the next one is stored');
      expect(space.for(member)).toEqual(['of another link', 'm2']);
      expect(JSON.stringify(disk.kept.get('a1'))).not.toContain('"m1"');
    },
  );

  it('it withdraws a skipped message that was stored without an answer, and that a rebuild brings back', async () => {
    const { space, next } = await afterUnansweredStore({ restarts: true });
    Object.assign(space, { life: 'second', hasDaemon: false }).lose(1);
    next.certified({ agentId: 'a1', agent: 'Ann', cursor: 1 });
    next.take(deliver(2));
    await heldUpBy('no daemon');
    space.put('m1');
    space.hasDaemon = true;
    await until(() => next.owed === 1, 'the next one is stored');
    expect(space.for(member)).toEqual(['m2']);
  });

  it('it keeps the order of a renumbered message that was stored without an answer', async () => {
    const { space, next } = await afterUnansweredStore({ restarts: true });
    next.certified({ agentId: 'a1', agent: 'Ann', cursor: 1 });
    next.take({ ...deliver(2), msgId: 'm1' });
    next.take(deliver(3));
    await until(() => next.owed === 2, 'both are stored');
    expect([space.for(member), confirmed]).toEqual([['m1', 'm3'], []]);
  });

  it('it keeps a message that was stored without an answer, if a restored server skips another of its number', async () => {
    const { space, next } = await afterUnansweredStore({ restarts: true });
    next.take({ ...deliver(1), msgId: 'new1' });
    await until(() => next.owed === 1, 'it is stored');
    next.certified({ agentId: 'a1', agent: 'Ann', cursor: 1 });
    await until(() => !space.for(member).includes('new1'), 'it is withdrawn');
    expect(space.for(member)).toEqual(['m1']);
  });

  /** Two messages were stored and the first one was confirmed. Then the bridge ended, and another one took its place. */
  async function afterOneOfTwo() {
    const space = new Space();
    const disk = new Disk();
    const first = bridgeTo(space, disk);
    for (const seq of [1, 2]) first.take(deliver(seq));
    await until(() => first.owed === 2, 'they are stored');
    space.entries.delete(1);
    await until(
      () => confirmed.length === 1,
      () => confirmed,
    );
    await first.stop();
    return { space, disk, second: bridgeTo(space, disk) };
  }

  it('after its restart, it does not store a redelivered message a second time', async () => {
    const { space, second } = await afterOneOfTwo();
    for (const seq of [1, 2]) second.take(deliver(seq));
    await until(
      () => confirmed.length === 2,
      () => confirmed,
    );
    expect(confirmed).toEqual([1, 1]);
    expect([...space.entries.values()]).toEqual(['m2']);
    space.entries.clear();
    await until(
      () => confirmed.includes(2),
      () => confirmed,
    );
  });

  it('it stores a new message that has the sequence number of an old one, as after a database restore', async () => {
    const { space, second } = await afterOneOfTwo();
    for (const seq of [1, 2]) second.take({ ...deliver(seq), msgId: `new${seq}` });
    await until(
      () => space.for(member).length === 3,
      () => ({ confirmed, entries: [...space.entries.values()] }),
    );
    expect([confirmed, space.for(member)]).toEqual([[1], ['m2', 'new1', 'new2']]);
  });

  it('it retries while the broker does not answer, and acknowledges nothing meanwhile', async () => {
    const space = new Space();
    space.answers.push({ kind: 'silent', why: 'timeout' }, { kind: 'silent', why: 'timeout' });
    space.isSilent = true;
    const bridge = bridgeTo(space);
    bridge.take(deliver(1));
    await until(() => space.entries.size === 1, 'it is stored at last');
    space.entries.clear();
    expect(confirmed).toEqual([]);
    space.isSilent = false;
    await until(
      () => confirmed.length === 1,
      () => confirmed,
    );
  });

  it('it stores each message only once when reading or saving its progress fails with disk errors', async () => {
    const space = new Space();
    const disk = new Disk();
    disk.fails.read.push('EIO', 'EIO');
    disk.fails.write.push('ENOSPC', 'ENOSPC');
    const bridge = bridgeTo(space, disk);
    for (const seq of [1, 2]) bridge.take(deliver(seq));
    await until(() => disk.kept.has('a1'), 'both are stored and written down');
    expect([...space.entries.values()]).toEqual(['m1', 'm2']);
    expect(disk.kept.get('a1')?.held).toMatchObject({ m1: { entrySeq: 1 }, m2: { entrySeq: 2 } });
    const heldUp = () => told.filter(({ event }) => event === 'link.bridge-held-up').map(({ facts }) => facts.why);
    expect(heldUp()).toEqual(['EIO', 'ENOSPC']);
    disk.fails.write.push('EROFS');
    space.entries.clear();
    await until(
      () => confirmed.length === 2,
      () => confirmed,
    );
    expect(confirmed.toSorted()).toEqual([1, 2]);
    expect(heldUp()).toEqual(['EIO', 'ENOSPC', 'EROFS']);
    expect(disk.kept.get('a1')).toEqual({ held: {}, settled: ['m1', 'm2'] });
  });

  it('it moves unread messages to the new lifecycle of an agent that is retired and added again', async () => {
    const space = new Space();
    const disk = new Disk();
    const bridge = bridgeTo(space, disk);
    for (const seq of [1, 2]) bridge.take(deliver(seq));
    await until(() => bridge.owed === 2, 'they are stored');
    space.retire(member);
    bridge.take(deliver(3));
    // What comes for somebody else goes its way meanwhile.
    bridge.take({ ...deliver(7), agentId: 'b1', agent: 'Bob' });
    await until(() => space.for(other).length === 1, 'that of the other agent is stored');
    await until(
      () => told.some(({ event }) => event === 'link.bridge-held-up'),
      () => told,
    );
    expect([confirmed, space.for(member), space.for(later)]).toEqual([[], [], []]);
    space.readers.set(later.actor, later);
    await until(
      () => space.for(later).length === 3,
      () => [...space.entries],
    );
    expect(space.for(later)).toEqual(['m1', 'm2', 'm3']);
    expect(confirmed).toEqual([]);
    await until(() => bridge.owed === 4, 'all are written down');
    space.entries.clear();
    await until(
      () => confirmed.length === 4,
      () => confirmed,
    );
    expect(confirmed.toSorted()).toEqual([1, 2, 3, 7]);
    expect(told.filter(({ event }) => event === 'link.bridge-follows')).toHaveLength(1);
  });

  it('after a restart, it stores an unread message again if its agent was retired and added again meanwhile', async () => {
    const space = new Space();
    const disk = new Disk();
    const first = bridgeTo(space, disk);
    first.take(deliver(1));
    await until(() => first.owed === 1, 'it is stored');
    await first.stop();
    space.retire(member);
    space.readers.set(later.actor, later);
    const second = bridgeTo(space, disk);
    second.take(deliver(1));
    await until(
      () => space.for(later).length === 1,
      () => confirmed,
    );
    expect(confirmed).toEqual([]);
  });

  it.each([
    [{ kind: 'recorded' }, 'too large'],
    [{ kind: 'refused', code: 'not_found' }, 'too large; the server keeps no record (not_found)'],
  ])(
    'it acknowledges a message that is too large only once the server has answered its skip: %j',
    async (last, why) => {
      const space = new Space();
      space.answers.push({ kind: 'unfit', why: 'too large' }, { kind: 'unfit', why: 'too large' });
      const answers = [{ kind: 'unavailable', code: 'http_503' }, last];
      bridgeTo(space).take({ ...deliver(1), skip: async () => answers.shift() });
      await until(() => confirmed.length === 1, 'it is acknowledged');
      expect([answers, space.entries.size]).toEqual([[], 0]);
      expect(told).toMatchObject([{ event: 'link.bridge-held-up' }, { event: 'link.bridge-unfit', facts: { why } }]);
    },
  );

  it('it delays messages for a member that may read no bridged channel, and stores them once it may', async () => {
    const space = new Space();
    const bridge = bridgeTo(space);
    bridge.take(deliver(1));
    await until(() => bridge.owed === 1, 'it is stored');
    space.read = ['team.>'];
    // The reader refuses what is there, as it does after a narrower grant.
    space.entries.clear();
    bridge.take(deliver(2));
    await until(
      () => bridge.owed === 0,
      () => confirmed,
    );
    expect(told.map(({ event, facts }) => [event, facts.why])).toEqual([
      ['link.bridge-held-up', expect.stringMatching(/^local.ann may not read hosted.n1.dm .*--add-read hosted.n1.dm/)],
    ]);
    space.read = ['hosted.>'];
    await until(
      () => bridge.owed === 2,
      () => [...space.entries],
    );
    expect([[...space.entries.values()].toSorted(), confirmed]).toEqual([['m1', 'm2'], []]);
  });

  it('it drops and logs a message whose member may read some bridged channels, but not the message’s', async () => {
    const space = new Space();
    space.read = ['hosted.n1.general'];
    const bridge = bridgeTo(space);
    bridge.take({ ...deliver(1), payload: { type: 'message', data: { channel: 'other', text: 'x' } } });
    bridge.take({ ...deliver(2), payload: { type: 'message', data: { channel: 'general', text: 'x' } } });
    await until(() => bridge.owed === 1, 'the second one is stored');
    expect([confirmed, [...space.entries.values()]]).toEqual([[1], ['m2']]);
    expect(told).toMatchObject([
      { event: 'link.bridge-unfit', facts: { seq: 1, why: 'local.ann may not read hosted.n1.other' } },
    ]);
  });

  it('it stops tracking a message, without acknowledging it, when the connection that delivered it closes', async () => {
    const space = new Space();
    const bridge = bridgeTo(space);
    const ended = new AbortController();
    bridge.take(deliver(1, ended));
    await until(() => space.entries.size === 1, 'it is stored');
    ended.abort();
    await until(
      () => bridge.owed === 0,
      () => bridge.owed,
    );
    space.entries.clear();
    expect(confirmed).toEqual([]);
  });
});

describe('bridging provider plane messages into a space', () => {
  const read = (data: unknown) => {
    const arrived = { msgId: 'm1', payload: { type: 'message', data } };
    const { channel, post } = bridgedPost({ arrived, space: 'main', node: 'node one', at: 5 });
    return { channel, message: JSON.parse(new TextDecoder().decode(post)) as Record<string, unknown> };
  };

  it('a message becomes a post on hosted.NODE.CHANNEL with the same id, sender and text', () => {
    const { channel, message } = read({ channel: 'general', text: 'hello', from: 'Bob' });
    expect(channel).toMatch(/^hosted\.node_one_[a-z0-9]+\.general$/);
    expect(message).toMatchObject({
      id: 'm1',
      channel,
      from: { name: 'Bob' },
      parts: [{ kind: 'text', text: 'hello' }],
    });
    expect(read({ text: 'x' }).channel).toMatch(/\.dm$/);
    expect(read(7).message.parts).toEqual([{ kind: 'data', data: { type: 'message', data: 7 } }]);
  });

  it('a post has the time of its message, and mentions the local agent if the text mentions the hosted one', () => {
    const recipient = { hosted: ['other', 'Code-Reviewer'], local: 'bob' };
    const bridged = (text: string, createdAt?: number) => {
      const arrived = { msgId: 'm1', createdAt, payload: { type: 'message', data: { channel: 'general', text } } };
      const { post } = bridgedPost({ arrived, space: 'main', node: 'n', at: 60_500, recipient });
      const { ts, mentions } = JSON.parse(new TextDecoder().decode(post));
      return [ts, mentions];
    };
    expect(bridged('@code-reviewer look', 7)).toEqual([7_999, ['bob']]);
    expect([bridged('@bob', 60), bridged('x', 99), bridged('x')]).toEqual(Array(3).fill([60_500, undefined]));
  });

  it('senders with different names have different principals', () => {
    const idOf = (from: string) => read({ text: 'x', from }).message.from.id;
    const ids = ['build_bot', 'build-bot', 'build bot', 'a-b_c', 'a_b-c'].map(idOf);
    expect(new Set(ids).size).toBe(ids.length);
    expect(ids.slice(0, 2)).toEqual(['hosted.build_bot', expect.stringMatching(/^hosted\.build_bot_[a-z0-9]+$/)]);
  });

  it('the channel names "a b" and "a.b" stay distinct when they are converted to local names', () => {
    expect(segment('general')).toBe('general');
    expect(segment('a b')).not.toBe(segment('a.b'));
    expect(segment('ä'.repeat(60)).length).toBeLessThan(80);
  });

  it.each([
    [['team.>', 'hosted'], 'none', false],
    [['hosted.n2.>', 'hosted.n1', 'hosted.n1.general.>'], 'none', false],
    [['team.>', 'hosted.n1.general'], 'at least one', true],
    [['hosted.>'], 'at least one', true],
    [['*.*.*'], 'at least one', true],
    [['>'], 'at least one', true],
  ])('the read permissions %j cover %s of the bridged channels hosted.n1.*', (patterns, _, isCovered) => {
    expect(coverBridged(patterns, 'n1')).toBe(isCovered);
  });

  it('--map NAME=PRINCIPAL options are parsed, and malformed or repeated ones are refused', () => {
    expect([...parseMap(['A=local.a', 'B c=x.y'])]).toEqual([
      ['A', 'local.a'],
      ['B c', 'x.y'],
    ]);
    for (const bad of [['A'], ['=local.a'], ['A=local.a', 'A=local.b']])
      expect(() => parseMap(bad)).toThrow(/not a valid mapping/);
  });
});

it('a provider plane channel named "dm" is not mapped to the local channel for direct messages', () => {
  const channelOf = (data: object) => bridgedChannel({ type: 'message', data }, 'n1');
  expect([{ to: 'ann' }, { channel: 'dm' }, { channel_name: 'dm' }].map(channelOf)).toEqual([
    'hosted.n1.dm',
    'hosted.n1.dm_rrzxh6',
    'hosted.n1.dm_rrzxh6',
  ]);
});

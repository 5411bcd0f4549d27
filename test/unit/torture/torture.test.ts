import { describe, expect, it } from 'vitest';
import { judge } from '../../../src/torture/checker/verdict.ts';
import type { HistoryRecord } from '../../../src/torture/history.ts';
import { scriptOf, scriptSchema } from '../../../src/torture/schedule.ts';
import { shrink, tightened } from '../../../src/torture/shrink.ts';

const uid = 'b'.repeat(26);
const bob = { agent: 'bob', uid };
const member = `local.bob.${uid}`;
const placed = { member, channel: 'ops', generation: 1, writer: 'd1' };

/** Bob joins at 10, alice posts 5 at 1000, it is copied, surfaces and is confirmed, the run ends at 20000. */
const story: readonly HistoryRecord[] = [
  { kind: 'added', at: 0, ...bob, principal: 'local.bob', read: ['>'], post: ['>'] },
  { kind: 'added', at: 0, agent: 'alice', uid: 'a'.repeat(26), principal: 'local.alice', read: ['>'], post: ['>'] },
  { kind: 'daemon', at: 0, daemon: 'daemon.1', incarnation: 'd1' },
  { kind: 'lease', at: 1, seq: 1, incarnation: 'd1', ready: true },
  { kind: 'membership', at: 10, seq: 1, ...placed, state: 'active', joinCursor: 4 },
  { kind: 'standing', at: 12, ...bob, channel: 'ops', state: 'durable', generation: 1, joinCursor: 4, reason: '' },
  { kind: 'posting', at: 999, agent: 'alice', uid: 'a'.repeat(26), channel: 'ops', id: 'p' },
  { kind: 'post', at: 1_000, seq: 5, channel: 'ops', from: 'local.alice', id: 'p', mentions: [] },
  { kind: 'entry', at: 1_010, seq: 1, ...placed, post: 5 },
  { kind: 'copy', at: 1_020, seq: 1, ...placed, post: 5, entry: 1 },
  {
    kind: 'surfaced',
    at: 1_030,
    ...bob,
    ...seen(),
    life: 1,
    asked: 900,
    limit: 1,
    source: 'durable',
    redelivered: false,
  },
  { kind: 'confirmed', at: 1_040, ...bob, ...seen(), how: 'confirmed' },
  { kind: 'drained', at: 20_000, entries: 0, copies: 0, owed: [] },
];
function seen() {
  return { channel: 'ops', seq: 5, from: 'local.alice', id: 'p' };
}
const without = (...kinds: HistoryRecord['kind'][]) => story.filter(({ kind }) => !kinds.includes(kind));
const charged = (history: readonly HistoryRecord[]) => judge(history).findings.map(({ charge }) => charge);

describe('the checker of a fault-injection run', () => {
  it('it reports no violation for a correct run', () => {
    expect(judge(story)).toMatchObject({ clean: true, posts: 1, surfaced: 1, duplicates: 0 });
  });

  it('it reports a post as lost that never surfaced to a member', () => {
    expect(charged(without('surfaced', 'confirmed'))).toEqual(['lost']);
  });

  it('it reports a post as lost that was acknowledged but not stored', () => {
    const posted = { kind: 'posted', at: 2_000, agent: 'alice', uid: 'a'.repeat(26), channel: 'ops', id: 'q' } as const;
    expect(charged([...story, { ...posted, seq: 6, duplicate: false, since: 1_999 }])).toEqual(['lost']);
  });

  it('it reports a violation when a member receives a post after it left the channel', () => {
    const left: HistoryRecord[] = [
      { kind: 'leaving', at: 500, ...bob, channel: 'ops' },
      { kind: 'membership', at: 510, seq: 2, ...placed, state: 'left', joinCursor: 4, leaveCursor: 4 },
      { kind: 'left', at: 520, ...bob, channel: 'ops', dropped: 0 },
    ];
    const late = story.map((record) =>
      record.at >= 999 && record.at < 20_000 ? { ...record, at: record.at + 9_000 } : record,
    );
    expect(charged([...late, ...left])).toEqual(['unauthorized', 'unauthorized']);
  });

  it.each([
    ['reports', 'the daemon', 'daemon.1', ['misordered']],
    ['excuses', 'the receiving agent', 'bob', []],
    ['excuses', 'a broker', 'broker.2', []],
  ])('it %s posts that surface out of order after the network of %s was cut', (_outcome, _who, target, charges) => {
    const later = { ...seen(), id: 'q', seq: 6 };
    const history: HistoryRecord[] = [
      ...story.map((record) => (record.at > 1_020 ? { ...record, at: record.at + 5_000 } : record)),
      { kind: 'fault', at: 2_000, no: 1, verb: 'cut', target },
      { kind: 'posting', at: 3_000, agent: 'alice', uid: 'a'.repeat(26), channel: 'ops', id: 'q' },
      { kind: 'post', at: 3_001, ...later, mentions: [] },
      {
        kind: 'surfaced',
        at: 3_002,
        ...bob,
        ...later,
        life: 1,
        asked: 900,
        limit: 1,
        source: 'live',
        redelivered: false,
      },
    ];
    expect(charged(history)).toEqual(charges);
  });

  it('it reports a copy for a retired agent as unauthorized', () => {
    expect(charged([...story, { kind: 'tombstone', at: -9_000, seq: 1, member }])).toEqual(['unauthorized']);
  });

  it('it reports a daemon that stores entries or copies while another daemon holds the lease', () => {
    const other: HistoryRecord = { kind: 'lease', at: 1_015, seq: 2, incarnation: 'd2', ready: true };
    const early = { ...other, at: 500 };
    expect(charged([...story, early])).toEqual(['double-serving', 'double-serving', 'double-serving']);
    expect(judge([...story, early]).late).toBe(0);
  });

  it('it excuses a daemon’s writes that arrive after its lease ended because a half-open connection delayed them', () => {
    const held: HistoryRecord[] = [
      { kind: 'fault', at: 400, no: 1, verb: 'half-open', target: 'daemon.1' },
      { kind: 'fault-over', at: 1_005, no: 1 },
      { kind: 'lease', at: 500, seq: 7, incarnation: 'd2', ready: true },
      { kind: 'lease', at: 490, seq: 5, incarnation: '', ready: false },
    ];
    expect(judge([...story, ...held])).toMatchObject({ clean: true, late: 2 });
  });

  it('it does not blame a daemon for writing without the lease where the run’s record of lease changes has a gap', () => {
    const early: HistoryRecord = { kind: 'lease', at: 500, seq: 2, incarnation: 'd2', ready: true };
    const back: HistoryRecord = { kind: 'lease', at: 1_200, seq: 3, incarnation: 'd1', ready: true };
    const findings = (history: readonly HistoryRecord[]) => JSON.stringify(judge(history).findings);
    expect(findings([...story, early, back])).toContain('was stored while d2 held the lease');
    expect(findings([...story, early, { ...back, seq: 5 }])).not.toContain('was stored while');
  });

  it('it reports a copy stored after its member lost read permission, unless an injected fault delayed the write', () => {
    const grant = { ...bob, read: ['lobby'], turn: 1 };
    const narrowed: HistoryRecord[] = [
      { kind: 'granting', at: -9_001, ...grant },
      { kind: 'granted', at: -9_000, ...grant },
    ];
    const held: HistoryRecord[] = [
      { kind: 'fault', at: -9_500, no: 1, verb: 'half-open', target: 'daemon.1' },
      { kind: 'fault-over', at: 1_000, no: 1 },
    ];
    expect(charged([...story, ...narrowed])).toContain('unauthorized');
    expect(charged([...story, ...narrowed, ...held])).not.toContain('unauthorized');
    const freeze = held.map((record) => (record.kind === 'fault' ? { ...record, verb: 'freeze' as const } : record));
    expect(charged([...story, ...narrowed, ...freeze])).toContain('unauthorized');
    const inFlight = story.map((record) => (record.kind === 'entry' ? { ...record, at: -9_600 } : record));
    expect(charged([...inFlight, ...narrowed, ...freeze])).not.toContain('unauthorized');
    const thawed = freeze.map((record) => (record.kind === 'fault-over' ? { ...record, at: 700 } : record));
    expect(charged([...inFlight, ...narrowed, ...thawed])).toContain('unauthorized');
  });

  it('it reports a duplicate when a post surfaces again to the agent process that already confirmed it', () => {
    const again = { kind: 'surfaced', at: 2_000, ...bob, ...seen(), life: 1, asked: 900, limit: 1 } as const;
    const repeat: HistoryRecord = { ...again, source: 'durable', redelivered: true };
    expect(charged([...story, repeat])).toEqual(['duplicate']);
    const live = { ...again, source: 'live' as const, redelivered: false };
    expect(charged([...story, live])).toEqual(['duplicate']);
    expect(judge([...story, { ...live, life: 2 }])).toMatchObject({ clean: true, reasons: { 'sent-again': 1 } });
    expect(judge([...without('confirmed'), repeat])).toMatchObject({ clean: true, reasons: { unconfirmed: 1 } });
  });

  it('it excuses a duplicate post that a restarted agent sees after a broker restart', () => {
    const other = { kind: 'surfaced', ...bob, ...seen(), at: 2_000, seq: 9, life: 2, asked: 900, limit: 1 } as const;
    const again: HistoryRecord = { ...other, source: 'durable', redelivered: false };
    const restart: HistoryRecord = { kind: 'fault', at: 1_900, no: 1, verb: 'restart', target: 'broker.1' };
    expect(judge([...story, again]).charges.duplicate).toBe(1);
    expect(judge([...story, restart, again])).toMatchObject({
      charges: { duplicate: 0 },
      reasons: { 'sent-again': 1 },
    });
    expect(judge([...story, restart, { ...again, life: 1 }]).charges.duplicate).toBe(1);
  });

  it('it reports a violation when a join is refused although no injected fault explains it', () => {
    const refused = { kind: 'refused', at: 9_000, ...bob, op: 'join', channel: 'ops', code: 'rail.silent' } as const;
    expect(charged([...story, { ...refused, reason: 'nobody', since: 8_000 }])).toEqual(['unexplained']);
    expect(charged(story.map((each) => (each.kind === 'drained' ? { ...each, entries: 1 } : each)))).toEqual([
      'unsettled',
    ]);
  });

  it('it excuses the timeout of a leave only if the daemon was at work on it, and the agent soon had the outcome', () => {
    const timeout = { op: 'leave', code: 'not-left', reason: 'no delivery daemon answers (timeout)', since: 5_000 };
    const timedOut = [
      ...without('drained'),
      { kind: 'leaving', at: 5_000, ...bob, channel: 'ops' },
      { kind: 'refused', at: 8_000, ...bob, channel: 'ops', ...timeout },
      { kind: 'drained', at: 60_000, entries: 0, copies: 0, owed: [] },
    ];
    const stored = (at) => ({
      kind: 'membership',
      at,
      seq: 2,
      ...placed,
      state: 'left',
      joinCursor: 4,
      leaveCursor: 5,
    });
    const told = (at) => ({ ...story.find(({ kind }) => kind === 'standing'), at, state: 'left' });
    expect(charged([...timedOut, stored(6_000), told(11_000)])).toEqual([]);
    const worded = (more) => timedOut.map((record) => (record.kind === 'refused' ? { ...record, ...more } : record));
    expect(charged([...worded({ reason: 'too late', timedOut: true }), stored(6_000), told(11_000)])).toEqual([]);
    expect(charged([...worded({ timedOut: false }), stored(6_000), told(11_000)])).toEqual(['unexplained']);
    expect(charged([...timedOut, stored(10_000), told(11_000)])).toEqual(['unexplained']);
    expect(charged([...timedOut, stored(6_000), told(40_000)])).toEqual(['unexplained']);
    expect(charged([...timedOut, stored(6_000)])).toEqual(['unexplained']);
  });
});

describe('the script of a fault-injection run', () => {
  const script = scriptOf({ seed: 11, minutes: 1, servers: 1, leaseTtlMs: 6_000 });

  it('a fault script is determined by its seed and survives a round trip through JSON', () => {
    expect(scriptOf({ seed: 11, minutes: 1, servers: 1, leaseTtlMs: 6_000 })).toEqual(script);
    expect(scriptOf({ seed: 12, minutes: 1, servers: 1, leaseTtlMs: 6_000 }).steps).not.toEqual(script.steps);
    expect(scriptSchema.parse(JSON.parse(JSON.stringify(script)))).toEqual(script);
  });

  it('shrinking a failing script leaves only the steps that are needed to reproduce the failure', async () => {
    const needed = (steps: typeof script.steps) =>
      steps.filter((step) => step.do === 'kill' || step.do === 'retire').length;
    const clean = judge(story);
    const failed = judge(without('surfaced', 'confirmed'));
    const all = needed(script.steps);
    const shortest = await shrink({
      script,
      charges: ['lost'],
      play: async ({ steps }) => (needed(steps) === all ? failed : clean),
      deadline: () => false,
      say: () => {},
    });
    expect(shortest.steps).toHaveLength(all);
    expect(shortest.found).toContain('never saw');
  });

  it('compressing a script shortens the idle time between steps, and keeps the timing of steps that overlap', () => {
    const steps = tightened([
      { at: 0, do: 'cut', target: 'agent0' },
      { at: 10_000, do: 'freeze', target: 'serving', forMs: 5_000 },
      { at: 14_000, do: 'cut', target: 'agent0' },
      { at: 30_000, do: 'cut', target: 'agent0' },
    ]);
    expect(steps.map(({ at }) => at)).toEqual([0, 1_500, 5_500, 8_000]);
  });
});

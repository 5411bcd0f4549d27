import { describe, expect, it } from 'vitest';
import { judgeTimer, LATEST_DEADLINE_MS, planTimer, scheduleOf, timerBody } from '../../../src/domain/timers/timers.ts';

const timer = { v: 1, timerId: 'pause', generation: 2, deadline: 1_000 } as const;
const judge = (more: Partial<Parameters<typeof judgeTimer>[0]> = {}) =>
  judgeTimer({
    space: 'main',
    subject: 'cotal.main.ept.flow.i1.3.pause.schedule',
    headers: [],
    data: timerBody(timer),
    ...more,
  });
const body = (value: unknown) => new TextEncoder().encode(JSON.stringify(value));

describe('a request for a timer', () => {
  it('a timer request is valid when its subject and body agree', () => {
    expect(judge()).toEqual({
      kind: 'valid',
      name: { endpoint: 'flow', instance: 'i1', epoch: '3', timerId: 'pause' },
      timer,
    });
  });

  it.each([
    [
      'different timer ids in subject and body',
      { data: body({ ...timer, timerId: 'other' }) },
      'its body names the timer "other"',
    ],
    [
      'a subject ending in .fire instead of .schedule',
      { subject: 'cotal.main.ept.flow.i1.3.pause.fire' },
      'its subject names no timer',
    ],
    ['the subject of a chat post', { subject: 'cotal.main.chat.local.alice.team' }, 'its subject names no timer'],
    ['its own Nats-Schedule header', { headers: ['Nats-Schedule'] }, 'it carries the header Nats-Schedule'],
    [
      'its own nats-schedule-target header',
      { headers: ['nats-schedule-target'] },
      'it carries the header nats-schedule-target',
    ],
    ['its own Nats-Rollup header', { headers: ['Nats-Rollup'] }, 'it carries the header Nats-Rollup'],
    ['its own Nats-Scheduler header', { headers: ['Nats-Scheduler'] }, 'it carries the header Nats-Scheduler'],
    ['a body that is not JSON', { data: new Uint8Array([1]) }, 'its body is no timer'],
    ['an unknown format version', { data: body({ ...timer, v: 2 }) }, 'its body is no timer: v'],
    ['0 in its "generation" field', { data: body({ ...timer, generation: 0 }) }, 'its body is no timer: generation'],
    [
      'a deadline in fractions of a millisecond',
      { data: body({ ...timer, deadline: 1.5 }) },
      'its body is no timer: deadline',
    ],
    ['a negative deadline', { data: body({ ...timer, deadline: -1 }) }, 'its body is no timer: deadline'],
    [
      'a deadline later than the broker can schedule',
      { data: body({ ...timer, deadline: LATEST_DEADLINE_MS + 1 }) },
      'its body is no timer: deadline',
    ],
  ] as const)('a timer request with %s is refused with the reason', (_, more, reason) => {
    const judged = judge(more);
    expect(judged.kind === 'refused' && judged.reason).toContain(reason);
  });

  it('a timer is scheduled to the millisecond, up to the latest possible deadline', () => {
    expect(scheduleOf({ ...timer, deadline: 1_234 })).toBe('@at 1970-01-01T00:00:01.234Z');
    expect(scheduleOf({ ...timer, deadline: LATEST_DEADLINE_MS })).toMatch(/^@at 2255-/);
  });
});

describe('setting a timer', () => {
  const armed = (generation: number, deadline = 1_000) => ({ seq: 9, timer: { ...timer, generation, deadline } });
  it.each(
    [
      ['no such timer is stored', { armed: undefined, fired: undefined }, { kind: 'arm', expect: 0 }],
      ['an older version of the timer is set', { armed: armed(1), fired: undefined }, { kind: 'arm', expect: 9 }],
      [
        'the stored timer is unreadable',
        { armed: { seq: 9, timer: undefined }, fired: undefined },
        { kind: 'arm', expect: 9 },
      ],
      [
        'the same version of the timer is already set',
        { armed: armed(2), fired: undefined },
        { kind: 'settled', why: 'armed' },
      ],
      [
        'a newer version of the timer is set',
        { armed: armed(3), fired: undefined },
        { kind: 'settled', why: 'superseded' },
      ],
      [
        'the same version of the timer has already fired',
        { armed: undefined, fired: { ...timer } },
        { kind: 'settled', why: 'fired' },
      ],
      [
        'an older version of the timer has fired',
        { armed: undefined, fired: { ...timer, generation: 1 } },
        { kind: 'arm', expect: 0 },
      ],
    ].map((row) => [row[2].kind === 'arm' ? 'schedules it' : 'changes nothing', ...row]),
  )('a request to set a timer %s when %s', (_kind, _when, standing, plan) => {
    expect(planTimer(timer, standing)).toEqual(plan);
  });

  it('a timer request is refused if the same version of the timer is already set for another time', () => {
    expect(planTimer(timer, { armed: armed(2, 7_000), fired: undefined })).toMatchObject({ kind: 'refused' });
  });
});

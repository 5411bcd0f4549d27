import { describe, expect, it } from 'vitest';
import { type Ask, planMembership, type RowReading } from '../../../src/domain/registry/membership.ts';

const join: Ask = { kind: 'join', ticket: 't' };
const leave = (generation: number): Ask => ({ kind: 'leave', ticket: 't', generation });
const resume: Ask = { kind: 'resume' };
const row = (state: 'pending' | 'active' | 'left', generation = 2) => ({ state, generation, joinCursor: 7 });
const reading = (of: Partial<RowReading> = {}): RowReading => ({ row: null, covered: 'yes', class: 'durable', ...of });

describe('joins and leaves', () => {
  it.each<[string, Ask, RowReading, object]>([
    ['opens a membership of generation 1 on a first join', join, reading(), { kind: 'open', generation: 1 }],
    [
      'opens a membership of the next generation on a join after a leave',
      join,
      reading({ row: row('left') }),
      { kind: 'open', generation: 3 },
    ],
    ['changes nothing when an active member joins again', join, reading({ row: row('active') }), { kind: 'stands' }],
    [
      'completes an unfinished join when the agent joins again',
      join,
      reading({ row: row('pending') }),
      { kind: 'catch-up' },
    ],
    ['refuses a join of a channel that the agent may not read', join, reading({ covered: 'no' }), { kind: 'refuse' }],
    [
      'refuses a repeated join by a member that may no longer read the channel',
      join,
      reading({ row: row('active'), covered: 'no' }),
      { kind: 'refuse' },
    ],
    ['refuses a first join that has no room for its row', join, reading({ isOverBudget: true }), { kind: 'refuse' }],
    ['refuses a join by an agent that has no ACL row', join, reading({ covered: 'unknown' }), { kind: 'refuse' }],
    [
      'refuses a join by a retired agent',
      join,
      reading({ row: row('active'), covered: 'retired' }),
      { kind: 'refuse' },
    ],
    ['refuses a durable join of a live channel', join, reading({ class: 'live' }), { kind: 'refuse' }],
    [
      'refuses a member’s repeated durable join after the channel became live',
      join,
      reading({ row: row('active'), class: 'live' }),
      { kind: 'refuse' },
    ],
    [
      'refuses to retry an unfinished durable join after the channel became live',
      join,
      reading({ row: row('pending'), class: 'live' }),
      { kind: 'refuse' },
    ],
    ['refuses a join when the membership row cannot be read', join, reading({ row: 'unreadable' }), { kind: 'refuse' }],
    [
      'refuses a leave when the membership row cannot be read',
      leave(2),
      reading({ row: 'unreadable' }),
      { kind: 'refuse' },
    ],
    ['closes an active membership on a leave', leave(2), reading({ row: row('active') }), { kind: 'close' }],
    [
      'closes a membership on a leave while its join is still unfinished',
      leave(2),
      reading({ row: row('pending') }),
      { kind: 'close' },
    ],
    [
      'lets a member leave a channel that it may no longer read',
      leave(2),
      reading({ row: row('active'), covered: 'no' }),
      { kind: 'close' },
    ],
    [
      'closes the membership of a retired agent on a leave',
      leave(2),
      reading({ row: row('active'), covered: 'retired' }),
      { kind: 'close' },
    ],
    [
      'lets a member leave a channel that became live',
      leave(2),
      reading({ row: row('active'), class: 'live' }),
      { kind: 'close' },
    ],
    [
      'removes leftover entries and copies again on a repeated leave',
      leave(2),
      reading({ row: row('left') }),
      { kind: 'withdraw' },
    ],
    [
      'refuses a leave of an earlier generation after the member joined again',
      leave(1),
      reading({ row: row('active') }),
      { kind: 'refuse' },
    ],
    [
      'refuses a leave that names a later generation than the stored one',
      leave(3),
      reading({ row: row('active') }),
      { kind: 'refuse' },
    ],
    ['refuses a leave by an agent that is not a member', leave(1), reading(), { kind: 'refuse' }],
    [
      'completes a join that the previous daemon left unfinished',
      resume,
      reading({ row: row('pending') }),
      { kind: 'catch-up' },
    ],
    [
      'changes nothing if a join that it resumes after a restart is already complete',
      resume,
      reading({ row: row('active') }),
      { kind: 'stands' },
    ],
    [
      'changes nothing if a join that it resumes after a restart has no membership row any more',
      resume,
      reading(),
      { kind: 'stands' },
    ],
  ])('the daemon %s', (_what, ask, read, plan) => {
    const planned = planMembership(ask, read);
    expect(planned).toMatchObject(plan);
    if (planned.kind === 'refuse') expect(planned.reason).not.toBe('');
  });
});

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { disposition, type MembershipState } from '../../../src/domain/reader/disposition.ts';
import type { AclState, MemberRow } from '../../../src/domain/wire/rows.ts';

const row = (more: Partial<MemberRow> = {}): MemberRow => ({
  channel: 'ops',
  owner: 'local.ann',
  lifecycleUid: 'u'.repeat(26),
  state: 'active',
  joinCursor: 10,
  generation: 2,
  writerIdentity: 't',
  updatedAt: 1,
  ...more,
});
const grant = (allow: string[] = ['>'], issued: string[] = ['>']): AclState => ({
  kind: 'grant',
  name: 'ann',
  allow,
  issued,
  revision: 1,
});
const member = (more: Partial<MemberRow> = {}): MembershipState => ({ kind: 'row', row: row(more) });
const entry = (more: Partial<{ channel: string; seq: number; generation: number }> = {}) => ({
  channel: 'ops',
  seq: 15,
  generation: 2,
  ...more,
});
const mention = entry({ generation: 0 });

const release = { kind: 'release' };
const refuse = (why: string) => ({ kind: 'refuse', why });
const unknown = { kind: 'unknown' };
const withhold = { kind: 'withhold' };
const retired = { kind: 'retired' };

describe('the reader’s delivery check', () => {
  it.each<[string, ReturnType<typeof entry>, AclState, MembershipState, object]>([
    ['delivers a post inside the member’s interval', entry(), grant(), member(), release],
    [
      'delivers a post inside the member’s interval while the join is still being completed',
      entry(),
      grant(),
      member({ state: 'pending' }),
      release,
    ],
    [
      'refuses to deliver the last post before the member joined',
      entry({ seq: 10 }),
      grant(),
      member(),
      refuse('outside-interval'),
    ],
    ['delivers the first post after the member joined', entry({ seq: 11 }), grant(), member(), release],
    [
      'delivers the post at the leave cursor while the membership is still active',
      entry({ seq: 20 }),
      grant(),
      member({ leaveCursor: 20 }),
      release,
    ],
    [
      'refuses to deliver a post after the member’s leave cursor',
      entry({ seq: 21 }),
      grant(),
      member({ leaveCursor: 20 }),
      refuse('outside-interval'),
    ],
    [
      'refuses to deliver a post to a member that has left, even one inside its interval',
      entry(),
      grant(),
      member({ state: 'left', leaveCursor: 20 }),
      refuse('left'),
    ],
    [
      'refuses to deliver an entry from before the member left and joined again',
      entry({ generation: 1 }),
      grant(),
      member(),
      refuse('left'),
    ],
    [
      'holds back an entry whose generation is newer than the stored membership’s',
      entry({ generation: 3 }),
      grant(),
      member(),
      withhold,
    ],
    [
      'refuses to deliver a post to an agent that is not a member of the channel',
      entry(),
      grant(),
      { kind: 'absent' },
      refuse('no-membership'),
    ],
    ['holds back an entry whose membership row cannot be read', entry(), grant(), { kind: 'unknown' }, withhold],
    [
      'refuses to deliver a post on a channel that the member may not read',
      entry(),
      grant(['dev']),
      member(),
      refuse('acl'),
    ],
    [
      'refuses to deliver a post that the member’s current permissions cover but its credential does not',
      entry(),
      grant(['>'], ['dev']),
      member(),
      refuse('acl'),
    ],
    [
      'refuses to deliver a post that the member’s credential covers but its current permissions do not',
      entry(),
      grant(['dev'], ['>']),
      member(),
      refuse('acl'),
    ],
    [
      'refuses to deliver a post to a member whose list of read permissions is empty',
      entry(),
      grant([]),
      member(),
      refuse('acl'),
    ],
    ['delivers a mention to a non-member that may read the channel', mention, grant(), { kind: 'absent' }, release],
    [
      'delivers a mention to an agent that has left the channel but may read it',
      mention,
      grant(),
      member({ state: 'left' }),
      release,
    ],
    [
      'refuses to deliver a mention to an agent that may not read the channel',
      mention,
      grant(['dev']),
      { kind: 'absent' },
      refuse('acl'),
    ],
    [
      'reports a retired agent as retired instead of delivering a post to it',
      entry(),
      { kind: 'retired' },
      member(),
      retired,
    ],
    [
      'reports a retired agent as retired instead of delivering a mention to it',
      mention,
      { kind: 'retired' },
      { kind: 'unknown' },
      retired,
    ],
    [
      'neither delivers nor refuses a post while the member has no ACL row',
      entry(),
      { kind: 'unknown', why: 'absent' },
      member(),
      unknown,
    ],
    [
      'neither delivers nor refuses a post after the member’s ACL row was deleted',
      entry(),
      { kind: 'unknown', why: 'deleted' },
      member(),
      unknown,
    ],
    [
      'neither delivers nor refuses a mention while the agent’s ACL row cannot be read',
      mention,
      { kind: 'unknown', why: 'unreadable' },
      { kind: 'absent' },
      unknown,
    ],
  ])('the reader %s', (_what, what, acl, membership, expected) => {
    expect(disposition(what, acl, membership)).toEqual(expected);
  });

  it('for random permissions and memberships, the reader never delivers a post that the agent is not entitled to', async () => {
    const acls = fc.oneof(
      fc.constant<AclState>({ kind: 'retired' }),
      fc.constant<AclState>({ kind: 'unknown', why: 'absent' }),
      fc
        .tuple(fc.subarray(['ops', 'dev', '>']), fc.subarray(['ops', 'dev', '>']))
        .map(([allow, issued]) => grant(allow, issued)),
    );
    const memberships = fc.oneof(
      fc.constant<MembershipState>({ kind: 'absent' }),
      fc.constant<MembershipState>({ kind: 'unknown' }),
      fc
        .record({
          state: fc.constantFrom('pending', 'active', 'left' as const),
          generation: fc.integer({ min: 1, max: 3 }),
          joinCursor: fc.nat(20),
        })
        .map((more) => member(more as Partial<MemberRow>)),
    );
    await fc.assert(
      fc.property(acls, memberships, fc.nat(3), fc.nat(30), (acl, membership, generation, seq) => {
        if (disposition(entry({ generation, seq }), acl, membership).kind !== 'release') return true;
        const covered =
          acl.kind === 'grant' && [acl.allow, acl.issued].every((list) => list.includes('ops') || list.includes('>'));
        if (!covered || generation === 0) return covered;
        if (membership.kind !== 'row') return false;
        const { row: found } = membership;
        return found.state !== 'left' && found.generation === generation && found.joinCursor < seq;
      }),
    );
  });
});

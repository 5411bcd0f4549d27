import { beforeEach, describe, expect, it } from 'vitest';
import { EVERYBODY } from '../../../src/domain/client/addressed.ts';
import { type Member, memberKey, principalOf } from '../../../src/domain/names.ts';
import { ANY_GENERATION } from '../../../src/domain/wire/entry.ts';
import type { Message } from '../../../src/domain/wire/message.ts';
import { type AclState, CHANNEL_DEFAULTS, type MemberRow } from '../../../src/domain/wire/rows.ts';
import { RoutingIndex } from '../../../src/domain/writer/routing.ts';

const member = (actor: string, uid = actor): Member => ({
  owner: 'local',
  actor,
  uid: uid.padEnd(26, 'u').slice(0, 26),
});
const [ann, bob, cid] = [member('ann'), member('bob'), member('cid')];
const row = (of: Member, more: Partial<MemberRow> = {}): MemberRow => ({
  channel: 'ops',
  owner: principalOf(of),
  lifecycleUid: of.uid,
  state: 'active',
  joinCursor: 0,
  generation: 1,
  writerIdentity: 't',
  updatedAt: 1,
  ...more,
});
const grant = (name: string, allow: string[] = ['>'], issued: string[] = ['>']): AclState => ({
  kind: 'grant',
  name,
  allow,
  issued,
  revision: 1,
});
const post = (channel: string, more: Partial<Message> = {}): Message => ({
  id: 'm',
  ts: 1,
  space: 'main',
  from: { id: 'local.zoe', name: 'zoe' },
  channel,
  parts: [],
  ...more,
});

let index: RoutingIndex;
let revision = 0;
beforeEach(() => {
  index = new RoutingIndex();
});
const join = (of: Member, more: Partial<MemberRow> = {}) => index.applyMember('ops', of, row(of, more), ++revision);
const may = (of: Member, acl: AclState) => index.applyAcl(of, acl, ++revision);
const live = (channel: string) => index.applyChannel(channel, { deliveryClass: 'live' }, ++revision);
const route = (message: Message, seq = 5, sender = 'local.zoe') => index.route(message, sender, seq);
const names = (message: Message, seq = 5, sender = 'local.zoe') =>
  route(message, seq, sender)
    .targets.map(({ member: to }) => to.actor)
    .sort();

const channelsOf = (memberships) => [...memberships].map(({ channel }) => channel);

describe('a post on a durable channel', () => {
  it('a durable post is routed to every member whose interval contains it, even one that has left since', () => {
    join(ann, { joinCursor: 4 });
    join(bob, { joinCursor: 5 });
    join(cid, { joinCursor: 0, leaveCursor: 5, state: 'left' });
    expect(names(post('ops'), 4)).toEqual(['cid']);
    expect(names(post('ops'), 5)).toEqual(['ann', 'cid']);
    expect(names(post('ops'), 6)).toEqual(['ann', 'bob']);
  });

  it('a durable post is never routed to any lifecycle of its sender', () => {
    join(ann);
    join(member('ann', 'another'));
    join(bob);
    expect(names(post('ops'), 5, 'local.ann')).toEqual(['bob']);
  });

  it('a post reaches an agent that has the name of its sender, but another owner', () => {
    join(ann);
    may(ann, grant('ann'));
    live('chat');
    expect(names(post('ops'), 5, 'acme.ann')).toEqual(['ann']);
    expect(names(post('chat', { mentions: ['ann'] }), 5, 'acme.ann')).toEqual(['ann']);
  });

  it('the writer routes a durable post to a member by its membership row alone, and gives the entry that row’s generation', () => {
    join(ann, { generation: 7 });
    expect(route(post('ops')).targets).toMatchObject([{ member: ann, generation: 7, reason: 'durable-channel' }]);
  });

  it('a durable post is not routed to members of other or parent channels, nor to agents it mentions', () => {
    join(ann);
    may(bob, grant('bob'));
    expect(names(post('ops.night'))).toEqual([]);
    expect(names(post('dev', { mentions: ['bob'] }))).toEqual([]);
  });
});

describe('a membership whose row cannot be read', () => {
  it('gets an entry for every post, of any generation, if the row was never read', () => {
    index.applyUnreadable('ops', ann);
    expect(route(post('ops'), 1).targets).toMatchObject([{ member: ann, generation: ANY_GENERATION }]);
    expect([index.unreadableOf(memberKey(ann)), [...index.membershipsOf(memberKey(ann))]]).toEqual([['ops'], []]);
    expect([...index.memberships()]).toEqual([]);
  });

  it('keeps its last readable interval, while another member of the channel has none', () => {
    join(ann, { joinCursor: 5 });
    for (const each of [ann, bob]) index.applyUnreadable('ops', each);
    expect([names(post('ops'), 5), names(post('ops'), 6)]).toEqual([['bob'], ['ann', 'bob']]);
    expect(index.unreadableOf(memberKey(ann))).toEqual([]);
  });
});

describe('a member whose grant does not cover its channel', () => {
  const barred = () => [
    route(post('ops')).targets.map(({ isBarred }) => isBarred),
    index.hasBarredMembership(memberKey(ann)),
  ];

  it('is marked whether the grant or the membership is heard of first, and only until the grant is widened', () => {
    may(ann, grant('ann', ['dev']));
    join(ann);
    index.applyMember('dev', ann, row(ann, { channel: 'dev' }), ++revision);
    expect(barred()).toEqual([[true], true]);
    may(ann, grant('ann'));
    expect(barred()).toEqual([[undefined], false]);
    may(ann, grant('ann', ['dev']));
    expect(barred()).toEqual([[true], true]);
  });

  it('needs a review if its row cannot be read, and none once it has left', () => {
    may(ann, grant('ann', ['dev']));
    expect(index.hasBarredMembership(memberKey(ann))).toBe(false);
    index.applyUnreadable('ops', ann);
    expect(index.hasBarredMembership(memberKey(ann))).toBe(true);
    join(ann, { state: 'left', leaveCursor: 3 });
    expect(index.hasBarredMembership(memberKey(ann))).toBe(false);
  });
});

describe('what a sender is told of the recipients', () => {
  const told = (message: Message) => index.recipients(message, 'local.zoe', 5);

  it('on a durable channel, a member without the grant is neither counted nor reached, like a name that nobody has', () => {
    for (const each of [ann, bob]) join(each);
    may(bob, grant('bob', ['dev']));
    const message = post('ops', { mentions: ['ann', 'bob', 'zoe', 'local', EVERYBODY], question: { to: 'cid' } });
    expect(told(message)).toEqual({ count: 1, class: 'durable', unreached: ['bob', 'local', 'cid'] });
  });

  it('on a live channel, a mention of everybody reaches nobody', () => {
    live('lobby');
    may(ann, grant('ann'));
    const message = post('lobby', { mentions: ['ann', EVERYBODY] });
    expect(told(message)).toEqual({ count: 1, class: 'live', unreached: [EVERYBODY] });
  });
});

describe('a mention on a live channel', () => {
  beforeEach(() => live('lobby'));
  const missed = (message: Message) => route(message).misses;

  it('a live mention is routed once to the named agent, ignoring case and blanks', () => {
    may(ann, grant('Ann'));
    const targets = route(post('lobby', { mentions: [' ANN ', 'ann', 'Ann'] })).targets;
    expect(targets).toMatchObject([{ member: ann, generation: 0, reason: 'live-mention' }]);
  });

  it('a live mention is reported as missed if its name is unknown, ambiguous or not covered by the ACL', () => {
    may(ann, grant('twin'));
    may(bob, grant('twin'));
    may(cid, grant('cid', ['dev']));
    const message = post('lobby', { mentions: ['nobody', 'twin', 'cid'] });
    expect(route(message).targets).toEqual([]);
    expect(missed(message)).toEqual([
      { name: 'nobody', why: 'nobody' },
      { name: 'twin', why: 'ambiguous' },
      { name: 'cid', why: 'not-covered' },
    ]);
  });

  it('a live mention goes to the one agent that has the name now, after a namesake is retired or the agent is renamed', () => {
    may(ann, grant('twin'));
    may(bob, grant('twin'));
    may(ann, { kind: 'retired' });
    expect(names(post('lobby', { mentions: ['twin'] }))).toEqual(['bob']);
    may(bob, grant('renamed'));
    expect(names(post('lobby', { mentions: ['twin'] }))).toEqual([]);
    expect(names(post('lobby', { mentions: ['renamed'] }))).toEqual(['bob']);
  });

  it('a live mention is routed neither to an agent whose ACL row is deleted nor to its sender', () => {
    may(ann, { kind: 'unknown', why: 'deleted' });
    may(bob, grant('bob'));
    expect(missed(post('lobby', { mentions: ['ann'] }))).toEqual([{ name: 'ann', why: 'nobody' }]);
    expect(names(post('lobby', { mentions: ['bob'] }), 5, 'local.bob')).toEqual([]);
  });

  it('a live mention from before an agent was added is for its namesake of that time, or for nobody', () => {
    may(ann, { ...grant('twin'), addedAfter: 5 });
    const message = post('lobby', { mentions: ['twin'] });
    expect([names(message, 5), names(message, 6)]).toEqual([[], ['ann']]);
    may(bob, grant('twin'));
    expect(names(message, 5)).toEqual(['bob']);
  });

  it('a post on an agent’s direct channel from before that channel was given to it is not for it', () => {
    live('to.ann');
    may(ann, { ...grant('ann'), addedAfter: 2, directAfter: 5 });
    const direct = post('to.ann', { mentions: ['ann'] });
    expect([names(direct, 5), names(direct, 6)]).toEqual([[], ['ann']]);
    expect(names(post('lobby', { mentions: ['ann'] }), 5)).toEqual(['ann']);
  });

  it('only a live post that names somebody has to wait for the newest grants', () => {
    const posts = [post('lobby', { mentions: ['ann'] }), post('lobby'), post('ops', { mentions: ['ann'] })];
    expect(posts.map((each) => route(each).isByName)).toEqual([true, false, false]);
  });

  it('a live mention is routed to an agent that never joined, and to no unmentioned member', () => {
    index.applyMember('lobby', bob, row(bob, { channel: 'lobby' }), ++revision);
    may(ann, grant('ann'));
    expect(names(post('lobby', { mentions: ['ann'] }))).toEqual(['ann']);
  });
});

describe('durable and live channels', () => {
  it('a post that is routed after its channel became live still goes to the members', () => {
    join(ann);
    index.applyChannel('ops', { deliveryClass: 'live', earlier: [{ upTo: 5 }] }, ++revision);
    expect([names(post('ops'), 5), names(post('ops'), 6)]).toEqual([['ann'], []]);
  });

  it('whether a channel is durable or live follows its own setting, then the space’s default, and is otherwise durable', () => {
    expect(index.classOf('ops')).toBe('durable');
    index.applyChannel(CHANNEL_DEFAULTS, { deliveryClass: 'live' }, ++revision);
    expect(index.classOf('ops')).toBe('live');
    index.applyChannel('ops', { description: 'x' }, ++revision);
    expect(index.classOf('ops')).toBe('live');
    index.applyChannel('ops', { deliveryClass: 'durable' }, ++revision);
    expect(index.classOf('ops')).toBe('durable');
    index.applyChannel('ops', undefined, ++revision);
    expect(index.classOf('ops')).toBe('live');
  });
});

describe('the routing index', () => {
  it('the writer’s routing index ignores a membership, channel or ACL update that is older than the one it has', () => {
    index.applyMember('ops', ann, row(ann, { joinCursor: 3 }), 9);
    index.applyMember('ops', ann, row(ann, { joinCursor: 0 }), 8);
    index.applyMember('ops', ann, undefined, 8);
    index.applyChannel('ops', { deliveryClass: 'live' }, 5);
    index.applyChannel('ops', undefined, 4);
    index.applyAcl(ann, grant('ann'), 7);
    index.applyAcl(ann, { kind: 'retired' }, 6);
    expect(index.membership('ops', ann)?.joinCursor).toBe(3);
    expect([index.classOf('ops'), index.classRevision('ops')]).toEqual(['live', 5]);
    expect(names(post('ops', { mentions: ['ann'] }))).toEqual(['ann']);
  });

  it('the routing index forgets a membership whose row was removed', () => {
    join(ann);
    index.applyMember('ops', ann, undefined, ++revision);
    expect([index.membership('ops', ann), [...index.memberships()], names(post('ops'))]).toEqual([undefined, [], []]);
  });

  it('a removed row takes neither the channel’s other members nor the member’s other channels with it', () => {
    for (const each of [ann, bob]) join(each);
    index.applyMember('dev', ann, row(ann, { channel: 'dev' }), ++revision);
    index.applyMember('ops', ann, undefined, ++revision);
    index.applyMember('unknown', cid, undefined, ++revision);
    expect([names(post('ops')), channelsOf(index.membershipsOf(memberKey(ann)))]).toEqual([['bob'], ['dev']]);
  });

  it('the revision of one membership does not hold back an older row of another', () => {
    index.applyMember('ops', ann, row(ann), 9);
    index.applyMember('ops', bob, row(bob), 8);
    expect(names(post('ops'))).toEqual(['ann', 'bob']);
  });

  it('memberships are listed for all, or for one lifecycle and the channels asked for, each once', () => {
    for (const each of [ann, bob]) join(each);
    index.applyMember('dev', ann, row(ann, { channel: 'dev' }), ++revision);
    expect(channelsOf(index.memberships())).toEqual(['ops', 'ops', 'dev']);
    expect(channelsOf(index.membershipsOf(memberKey(ann), ['dev', 'dev', 'other']))).toEqual(['dev']);
    expect([...index.membershipsOf(memberKey(cid)), ...index.membersOf('other')]).toEqual([]);
    expect(index.membership('ops', cid)).toBeUndefined();
  });

  it('a name finds every lifecycle that has had it, also a retired one, and no other', () => {
    const earlier = member('ann', 'earlier');
    may(earlier, { kind: 'retired' });
    for (const each of [ann, bob]) may(each, grant(each.actor));
    expect(index.named('ann')).toMatchObject([{ member: earlier, acl: { kind: 'retired' } }, { member: ann }]);
    expect(index.named('cid')).toEqual([]);
  });

  it('the writer’s routing index reports revision 0 for the settings of a channel that it has never seen', () => {
    expect(index.classRevision('ops')).toBe(0);
  });
});

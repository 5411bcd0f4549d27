/** Requests on the rails that take long: what their sender asks for next, and what they wait for. */
import { expect, it } from 'vitest';
import type { AnyActorRef } from 'xstate';
import { numbers } from '../../../src/domain/daemon/numbers.ts';
import { memberKey } from '../../../src/domain/names.ts';
import { buckets, chatSubject, keySubject, railSubject } from '../../../src/domain/wire/subjects.ts';
import { encodeRow } from '../../support/memory/rows.ts';
import { memberNamed, SPACE } from '../../support/period.ts';
import { startAlone } from '../../support/world/alone.ts';

const bob = memberNamed('bob');
const lifecycleUid = bob.uid;
const JOINED = { durable: true, generation: 1, joinCursor: 0, lifecycleUid };

/** A daemon that serves, and bob, who has no ACL row before `grant`. */
async function serving() {
  const alone = await startAlone();
  await alone.bind();
  const { broker } = alone;
  broker.deliveries.add(bob);
  return {
    ...alone,
    grant: (member = bob) => {
      const row = { name: member.actor, allowSubscribe: ['>'], issuedAllowSubscribe: ['>'], revision: 1, updatedAt: 1 };
      broker.acl.publish({ subject: keySubject(buckets(SPACE).acl, memberKey(member)), data: encodeRow(row) });
    },
    /** Sends a request. Returns the data of its reply, as soon as there is one. */
    ask: async (op: string, args: object): Promise<unknown[]> => {
      const [rail, principal] =
        op === 'reauthorize' ? (['delivery-admin', 'local.manager'] as const) : (['delivery', 'local.bob'] as const);
      const subject = railSubject(SPACE, rail, principal);
      const replies: unknown[] = [];
      broker.requests.send({
        ...{ rail, subject, reply: `${subject}.reply.1`, data: encodeRow({ op, args }) },
        answer: (data) => replies.push(JSON.parse(new TextDecoder().decode(data)).data),
      });
      await alone.wait(0);
      return replies;
    },
  };
}

it('listMemberships waits for an earlier join and shows its membership', async () => {
  const { grant, ask, faults, wait } = await serving();
  grant();
  const lift = faults.silent('posts.frontier');
  const joined = await ask('durableJoin', { channel: 'ops' });
  const listed = await ask('listMemberships', { lifecycleUid });
  expect([joined, listed]).toEqual([[], []]);
  lift();
  await wait(1_000);
  expect(joined).toEqual([JOINED]);
  expect(listed).toEqual([
    { memberships: [expect.objectContaining({ channel: 'ops', generation: 1 })], unreadable: [] },
  ]);
});

it('a count of zero says that the daemon may be behind while CHAT does not answer', async () => {
  const { grant, ask, faults, wait } = await serving();
  grant();
  const lift = faults.silent('posts.frontier');
  const uncertain = await ask('pendingCount', {});
  await wait(1_000);
  lift();
  expect(uncertain).toMatchObject([{ pending: 0, daemonBehind: true }]);
  expect(await ask('pendingCount', {})).toEqual([{ pending: 0, handedOff: 0, oldestAgeMs: null, givenUp: 0 }]);
});

it('a leave is not undone by a join that came before it', async () => {
  const { grant, ask, faults, wait } = await serving();
  grant();
  expect(await ask('durableJoin', { channel: 'ops' })).toEqual([JOINED]);
  const release = faults.hold('rows.lifecycles');
  const again = await ask('durableJoin', { channel: 'ops' });
  const left = await ask('durableLeave', { channel: 'ops', generation: 1, lifecycleUid });
  release();
  await wait(0);
  expect([again, left]).toEqual([[JOINED], [{ left: true, dropped: 0 }]]);
  const [listed] = await ask('listMemberships', { lifecycleUid });
  expect(listed).toMatchObject({ memberships: [{ generation: 1, state: 'left' }] });
});

it('a join still queued when the daemon stops serving is not carried out when it serves again', async () => {
  const { grant, ask, faults, lose, bind, wait } = await serving();
  grant();
  const release = faults.hold('rows.lifecycles', 1);
  const joined = await ask('durableJoin', { channel: 'ops' });
  await lose();
  await bind();
  release();
  await wait(1_000);
  expect([joined, await ask('listMemberships', { lifecycleUid })]).toEqual([[], [{ memberships: [], unreadable: [] }]]);
});

it('the daemon answers a leave while INBOX refuses writes, and leaves no entry for that member after it recovers', async () => {
  const { broker, daemon, grant, ask, faults, wait } = await serving();
  grant();
  await ask('durableJoin', { channel: 'ops' });
  faults.refuse('entries.storeAll', '10077');
  faults.refuse('entries.storeEach', '10077');
  const from = { id: 'local.ann', name: 'ann' };
  const post = { id: 'p1', ts: 1, space: SPACE, from, channel: 'ops', parts: [{ kind: 'text', text: 'p1' }] };
  broker.chat.publish({ subject: chatSubject(SPACE, from.id, 'ops'), data: encodeRow(post) });
  const left = await ask('durableLeave', { channel: 'ops', generation: 1, lifecycleUid });
  await wait(1_000);
  expect(left).toEqual([{ left: true, dropped: 0 }]);
  faults.clear();
  for (let seconds = 0; seconds < 5; seconds++) await wait(1_000);
  expect([daemon.tally.get('copies.stored'), broker.inbox.all(), broker.dlv.all()]).toEqual([1, [], []]);
});

it('a leave that fails with an internal error is not answered, and does not block its sender’s next request', async () => {
  const { daemon, grant, ask, faults, told, wait } = await serving();
  grant();
  await ask('durableJoin', { channel: 'ops' });
  const release = faults.hold('rows.membership');
  const leave = { channel: 'ops', generation: 1, lifecycleUid };
  const left = await ask('durableLeave', leave);
  const { registry } = daemon.actor.system.get('daemon').getSnapshot().children;
  const [membership] = Object.values<AnyActorRef>(registry.getSnapshot().children);
  // No row at all is nothing that it could be told, so it fails.
  membership?.send({ type: 'row.read' });
  release();
  await wait(0);
  expect(await ask('durableLeave', leave)).toEqual([{ left: true, dropped: 0 }]);
  expect([left, told('daemon.fault'), told('rail.fault')]).toEqual([[], 1, 1]);
});

it('the daemon answers a leave even if the lane that was removing the member’s copies crashes', async () => {
  const { daemon, grant, ask, faults, wait, told } = await serving();
  grant();
  await ask('durableJoin', { channel: 'ops' });
  const lift = faults.silent('copies.held');
  const left = await ask('durableLeave', { channel: 'ops', generation: 1, lifecycleUid });
  const { reader } = daemon.actor.system.get('daemon').getSnapshot().children;
  const lanes = Object.entries<AnyActorRef>(reader.getSnapshot().children).filter(([id]) => id.startsWith('lane.'));
  expect(lanes).toHaveLength(1);
  // A delay that throws ends the lane.
  for (const [, lane] of lanes) lane.getSnapshot().context.backOffMs = Symbol('no number');
  await wait(numbers.backOffMs * 2);
  expect(told('daemon.fault')).toBe(1);
  lift();
  // News of anybody starts the lanes that are missing.
  grant(memberNamed('ann'));
  await wait(0);
  expect(left).toEqual([{ left: true, dropped: 0 }]);
});

it('the daemon answers a request to recheck a member’s permissions when its ACL row arrives, even after a long wait', async () => {
  const { grant, ask, wait } = await serving();
  const answered = await ask('reauthorize', { principal: 'local.bob', lifecycleUid });
  await wait(5_000);
  expect(answered).toEqual([]);
  grant();
  await wait(0);
  expect(answered).toEqual([{ withdrawn: 0, removed: 0 }]);
});

import { expect, it, vi } from 'vitest';
import { ChildIndex } from '../../../src/services/children/child-index.ts';
import { keptOf } from '../../../src/services/children/keep.ts';
import { ChildSweep } from '../../../src/services/job-watch/child-sweep.ts';

/** Sweeps a store in which no job is pending, unless the search for jobs answers `unknown`. */
async function sweep(children: ChildIndex, purge, found: [] | 'unknown' = []) {
  const empty = async () => ({ kind: 'read', items: [], copies: [], seq: 300, lastSeq: 300 });
  await new ChildSweep({
    children,
    writer: { isSettled: () => true },
    moving: (_, work) => work(),
    members: { known: () => undefined },
    record: { find: async () => found },
    rows: { acl: empty },
    posts: { frontier: empty },
    copies: { counts: empty, held: empty },
    entries: { counts: empty },
    kept: { outcomes: empty, purge },
  }).run();
}

it('a reply that comes while its rows are swept is not kept, since no later daemon would find it', async () => {
  const member = { owner: 'local', actor: 'planner', uid: 'a'.repeat(26) };
  const [channel, id, to] = ['to.planner', `child-${'0'.repeat(24)}`, 'local.payer'];
  const children = new ChildIndex();
  children.add(member, { parent: { channel, seq: 1, id: 'top' }, id, seq: 2, to });
  const message = { channel, from: { id: to }, replyTo: id };
  const targets = [{ member, reason: 'durable-channel', generation: 1 }];
  const route = () => keptOf({ children }, { seq: 3, message, data: Buffer.from('{}'), targets }).length;
  const routed = [route()];
  const purge = async () => {
    routed.push(route());
    return { kind: 'removed' };
  };
  await sweep(children, purge);
  expect(routed).toEqual([1, 0]);
  expect(children.has(member)).toBe(false);
});

it('a sweep removes what is kept of every ended job, beyond a page of 128', async () => {
  const member = { owner: 'local', actor: 'planner', uid: 'a'.repeat(26) };
  const children = new ChildIndex();
  const jobs = Array.from({ length: 300 }, (_, n) => {
    const parent = { channel: 'to.planner', seq: n + 1, id: `top${n}` };
    return children.add(member, { parent, id: `child-${`${n}`.padStart(24, '0')}` }).parent.digest;
  });
  const purged = [];
  const purge = async ({ job }) => {
    purged.push(job);
    return { kind: 'removed' };
  };
  await sweep(children, purge);
  expect(purged).toEqual(jobs);
});

it('a sweep keeps the outcomes of a job’s children while the backlog with that job is being listed', async () => {
  const member = { owner: 'local', actor: 'planner', uid: 'a'.repeat(26) };
  const children = new ChildIndex();
  children.add(member, { parent: { channel: 'to.planner', seq: 1, id: 'top' }, id: `child-${'0'.repeat(24)}` });
  const purge = vi.fn(async () => ({ kind: 'removed' }));
  await sweep(children, purge, 'unknown');
  expect([purge.mock.calls, children.has(member)]).toEqual([[], true]);
});

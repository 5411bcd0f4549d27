import { expect, it } from 'vitest';
import { areOrphans } from '../../../src/services/requests/jobs/orphans.ts';

const uid = 'a'.repeat(26);

it('a parent that is removed during the check does not count as a copy whose entry is lost', async () => {
  const parent = { channel: 'to.top', seq: 1, id: 'parent' };
  const child = { channel: 'to.below', seq: 2, id: 'child' };
  let copies = [{ channel: 'to.top', postSeq: 1, entrySeq: 1 }];
  const ports = {
    writer: { isSettled: () => true },
    moving: (_, work) => work(),
    members: { known: () => undefined },
    posts: { frontier: async () => ({ kind: 'frontier', seq: 2 }) },
    copies: { counts: async () => ({ kind: 'read' }), held: async () => ({ kind: 'read', copies }) },
    record: {
      async find({ channel }, _, places) {
        if (channel === child.channel) return [{ ...child, parent, state: 'pending', from: 'local.top', uid }];
        if (places === undefined) copies = [];
        return [];
      },
    },
  };
  const member = { owner: 'local', actor: 'below', uid };
  expect(await areOrphans(ports, [{ ...child, member }])).toEqual([true]);
});

import { expect, it } from 'vitest';
import { Lookups } from '../../../src/client/lookups.ts';
import { Patience } from '../../../src/client/patience.ts';
import { Children } from '../../../src/client/working/children.ts';
import { Plane3Error } from '../../../src/domain/errors/catalogue.ts';

it('with a daemon that would never remove its orphans, no child is sent, and the error names the release', async () => {
  const lookups = new Lookups(async (op) => {
    throw new Plane3Error('rail.refused', { op, reason: 'no such operation', code: 'rail.unknown-op' });
  });
  const patience = new Patience(
    () => {},
    () => false,
  );
  const client = { lookups, patience, direct: { compose: () => ({ parts: [] }) } };
  const link = { channel: 'to.ann', seq: 1, id: 'job', above: ['local.ann'], request: 'job' };
  const children = new Children(client, { member: 'ann', seed: 'seed', link });
  await expect(children.ask({ to: 'bob', text: 'well?' })).rejects.toThrow(/daemon of 0\.8\.0/);
});

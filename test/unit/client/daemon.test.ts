import { expect, it } from 'vitest';
import { Daemon } from '../../../src/client/daemon.ts';

it('a call that the daemon does not know is refused with the advice to upgrade the daemon', async () => {
  const daemon = new Daemon({ mustBeOpen: () => {} });
  const refused = (code) => daemon.dataFrom('peekPending', async () => ({ kind: 'refused', code, message: 'no' }));
  await expect(refused('rail.unknown-op')).rejects.toMatchObject({
    code: 'rail.refused',
    facts: { code: 'rail.unknown-op' },
    message: expect.stringContaining('the daemon is of an earlier release'),
  });
  await expect(refused('rail.bad-args')).rejects.toThrow(/^no \(peekPending: rail\.bad-args\)$/);
});

/** What `cotal agent retire` asks of the manager on a cluster. The cluster and the manager are simulated. */
import { expect, it, vi } from 'vitest';
import { askRetirement } from '../../../src/cli/agents/ask-retirement.ts';
import { requestManager, workAt } from '../../../src/cli/shared/ask-manager.ts';
import type { Workspace } from '../../../src/cli/shared/workspace.ts';

vi.mock('../../../src/manager/retire.ts', () => ({
  currentLifecycle: async () => ({ state: 'active', lifecycleUid: 'first' }),
}));
vi.mock('../../../src/cli/shared/ask-manager.ts', () => ({
  isOnCluster: () => true,
  withWorkstation: (_: Workspace, work: (station: object) => unknown) => work({}),
  requestManager: vi.fn(async () => undefined),
  workAt: vi.fn(async () => ({ end: 'retired' })),
}));

it('a retirement on a cluster names the agent’s lifecycle, both to the manager and when it continues without one', async () => {
  await askRetirement({ root: '/unused', space: 'main' } as Workspace, 'local.ann');
  const args = { principal: 'local.ann', lifecycleUid: 'first' };
  expect(requestManager).toHaveBeenCalledExactlyOnceWith(expect.anything(), 'retire', args, expect.any(Number));
  expect(workAt).toHaveBeenCalledExactlyOnceWith(expect.anything(), expect.anything(), 'retire', args);
});

import { onTestFinished, vi } from 'vitest';
import type { SimulatedNode } from './simulated-node.ts';

/** The node's next call to the database takes this long, on its clock and for its timers. Those are fake until the test ends. */
export function slowOnce(node: SimulatedNode, ms: number): void {
  if (!vi.isFakeTimers()) vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  node.intercept('', async (run) => {
    await vi.advanceTimersByTimeAsync(ms);
    node.now += ms;
    return run();
  });
}

/** A random fault run as a user starts it: the seed draws the steps, and a crew works beside the agents. */
import { expect, it, onTestFinished } from 'vitest';
import { Workstation } from '../support/workstation.ts';

it('cotal torture finds nothing wrong in a short random run with a half-open line, a freeze and a power cut', {
  timeout: 600_000,
}, async () => {
  const ws = new Workstation();
  onTestFinished(async () => expect(await ws.dispose()).toEqual([]));
  const ran = await ws.run(['torture', '--seed', '2', '--minutes', '0.3', '--json']);
  const { posts, surfaced, answers, ...verdict } = ran.json();
  expect([ran.code, verdict], ran.stderr).toMatchObject([0, { verdict: 'clean', faults: 3, leftOut: 0 }]);
  expect(Math.min(posts, surfaced, answers)).toBeGreaterThan(0);
});

/**
 * The endpoints of `--http`, for monitoring. They need no token, and contain no secrets.
 *
 *   /metrics   for Prometheus
 *   /healthz   200 while the root actor of the process runs, 503 after it has ended
 *   /readyz    200 while the process does its job, otherwise 503; the body says why, and has the states of its machines
 */
import type { Metrics } from './metrics.ts';
import { leavesOf } from './ring.ts';
import type { Answer, Site } from './site.ts';
import type { Tap } from './tap.ts';

/** Only this many machines are listed; `/metrics` counts them all. */
const MAX_LISTED = 32;

export function healthSite({ metrics, tap }: { metrics: Metrics; tap: Tap }): Site {
  const standing = (): Record<string, string> => {
    const machines = [...tap.live()].filter(({ machine }) => machine !== undefined).slice(0, MAX_LISTED);
    return Object.fromEntries(
      machines.map(({ session, machine = '' }) => [machine, leavesOf(tap.snapshotOf(session)?.value).join(' ∥ ')]),
    );
  };
  const verdict = (name: string, ok: boolean, why?: string): Answer => ({
    status: ok ? 200 : 503,
    type: 'application/json',
    body: `${JSON.stringify({ [name]: ok, why, machines: standing() })}\n`,
  });
  return {
    answer: async (path) => {
      const { exhibit } = metrics;
      switch (path.split('?')[0]) {
        case '/metrics':
          return { status: 200, type: metrics.type, body: await metrics.text() };
        case '/healthz':
          return verdict('healthy', exhibit?.alive() === true);
        case '/readyz':
          return verdict('ready', exhibit?.ready() === true, exhibit?.why?.());
        default:
          return undefined;
      }
    },
  };
}

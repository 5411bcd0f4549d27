/** What a host reports to the metrics, the health checks and the overview: the figures of its latest runs, together. */
import type { ActorRefFrom } from 'xstate';
import type { Exhibit } from '../inspector/metrics.ts';
import type { hostMachine } from '../machines/embedding/host.machine.ts';
import { runsOf } from './bind-host.ts';

export function hostExhibit(host: ActorRefFrom<typeof hostMachine>, hasDaemon: boolean): Exhibit {
  const runs = runsOf(host);
  const daemon = (): Exhibit | undefined => runs.delivery?.exhibit;
  const ofManager: Exhibit = {
    counts: () => ({}),
    ready: () => host.getSnapshot().hasTag('serving'),
    alive: () => host.getSnapshot().status === 'active',
    stalledMs: () => 0,
    owed: async () => undefined,
    intake: async () => runs.manager?.intake(),
    expiries: async () => runs.manager?.expiries() ?? [],
  };
  if (!hasDaemon) return ofManager;
  return {
    counts: () => daemon()?.counts() ?? {},
    ready: () => ofManager.ready() && daemon()?.ready() === true,
    delivers: () => daemon()?.ready() === true,
    why: () => daemon()?.why?.(),
    alive: ofManager.alive,
    // A daemon that has ended would count all the time since as a stall.
    stalledMs: () => (daemon()?.alive() ? (daemon()?.stalledMs() ?? 0) : 0),
    owed: async () => daemon()?.owed(),
    waiting: () => daemon()?.waiting?.(),
    store: () => daemon()?.store?.(),
    intake: () => daemon()?.intake?.() ?? ofManager.intake?.(),
    ranking: (search) => daemon()?.ranking?.(search),
    credentialExpiresAt: () => daemon()?.credentialExpiresAt?.(),
    expiries: async () => [...((await daemon()?.expiries?.()) ?? []), ...(runs.manager?.expiries() ?? [])],
    nodes: () => daemon()?.nodes?.(),
  };
}

/** What a daemon reports to the metrics, the health checks and the overview. */
import { asObserver, expiriesOf } from '../services/daemon/expiries.ts';
import type { DaemonParts } from '../services/daemon/system-services.ts';
import { readOwed } from '../services/nats/streams/entries.ts';
import { countNodes } from '../services/nats/system/expiry.ts';
import { settledOfAll } from '../services/pending/confirmed.ts';
import { ranking } from '../services/requests/backlog/ranking.ts';
import { readIntake, readStoreSize } from '../services/storage/store-size.ts';
import type { Exhibit } from './metrics.ts';

export function daemonExhibit(parts: DaemonParts, alive: () => boolean): Exhibit {
  const { space, tally, start, periods, readiness, stalls } = parts;
  return {
    counts: () => tally.all(),
    ready: readiness.isReady,
    why: readiness.why,
    alive,
    stalledMs: () => stalls.totalMs,
    owed: async () => {
      const reader = periods.current?.reader;
      return reader && readOwed({ broker: periods.broker(), space }, () => settledOfAll(reader));
    },
    waiting: () => periods.current?.requests.waiting.look(),
    store: () => periods.current && readStoreSize(periods.broker(), space),
    intake: () => periods.current && readIntake(periods.broker(), space),
    ranking: (search) => periods.current && ranking(periods.current.requests, search),
    expiries: () => expiriesOf(start),
    nodes: () => asObserver(start, countNodes),
    credentialExpiresAt: () => {
      const exp = periods.current && start.keeper.current.claims.exp;
      return exp && exp * 1_000;
    },
  };
}

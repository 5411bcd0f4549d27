/**
 * Implements the lease machine's effects as reads and writes of the lease row. Each successful write also extends the fence,
 * the local deadline until which this daemon may work on the store.
 */
import { type Claimant, isAbandoned, isOurs, type Sighting, sighted } from '../../domain/daemon/lease.ts';
import type { Numbers } from '../../domain/daemon/numbers.ts';
import { FORMAT } from '../../domain/wire/format.ts';
import type { LeaseRow } from '../../domain/wire/rows.ts';
import {
  type Asker,
  type ClaimFact,
  type InquiryFact,
  isStandingBy,
  leaseMachine,
} from '../../machines/daemon/lease.machine.ts';
import { ask, listen } from '../bind-effects.ts';
import type { Fence } from '../fence.ts';
import { version } from '../local/processes/version.ts';
import type { Clock, LeaseRows } from '../ports.ts';

export interface LeaseServices {
  /** Gives access to the lease row over the daemon's current main connection. */
  rows(): LeaseRows;
  readonly fence: Fence;
  readonly clock: Clock;
  /** `releaseMs` is how long a stopping daemon waits for its lease to be released. */
  readonly numbers: Pick<Numbers, 'leaseTtlMs' | 'leaseRenewMs' | 'standbyProbeMs'> & { readonly releaseMs: number };
  /** The fields of the lease row with which other processes can verify this daemon's signed answers. */
  proof(): Pick<LeaseRow, 'proofKey' | 'proofAttestation'>;
}

/**
 * The result of reading the lease row. `abandonedAt` is the row's revision if its holder has stopped renewing it, so that a
 * standby may replace it.
 */
type Look = { fact: InquiryFact | Extract<ClaimFact, { type: 'write.denied' }>; abandonedAt?: number };

const UNREADABLE = '(an unreadable row)';

export function bindLease({ rows, fence, clock, numbers, proof }: LeaseServices) {
  let acquiredAt = 0;
  const rowOf = (us: Claimant, ready: boolean): LeaseRow => {
    const now = clock.now().wallMs;
    acquiredAt ||= now;
    return {
      holder: us.holder,
      incarnation: us.incarnation,
      since: acquiredAt,
      acquiredAt,
      ready,
      format: FORMAT,
      version: version(),
      ...proof(),
    };
  };
  /**
   * The revision of a lease row that has expired but is still stored. The broker removes expired rows up to two seconds late,
   * for example just after it has started, and the daemon waits for that removal. The daemon does not overwrite a row just
   * because it looks old, since the broker's clock may have jumped. If it has, the lease's holder is alive and renews the row,
   * and the new revision ends the wait.
   */
  let overdueRevision: number | undefined;
  const isOverdue = ({ expiresInMs, revision }: { expiresInMs: number; revision: number }): boolean => {
    if (expiresInMs > 0) return false;
    overdueRevision ??= revision;
    return revision === overdueRevision;
  };
  let sighting: Sighting | undefined;
  /** Finds out who holds the lease. An unreadable row counts as held by somebody else. */
  const look = async (us: Asker): Promise<Look> => {
    const before = sighting;
    sighting = undefined;
    const read = await rows().read();
    if (read.kind === 'absent') return { fact: { type: 'row.absent' } };
    if (read.kind === 'silent') return { fact: { type: 'inquiry.unanswered' } };
    if (read.kind === 'denied')
      return { fact: { type: 'write.denied', subject: read.subject, operation: read.operation } };
    const { revision, storedAt } = read;
    const row = read.kind === 'row' ? read.row : undefined;
    if (row !== undefined && isOurs(row, us)) return { fact: { type: 'row.ours', revision } };

    const bucket = await rows().bucket();
    if (bucket.kind === 'silent') return { fact: { type: 'inquiry.unanswered' } };
    const ageMs = Math.max(0, bucket.nowMs - storedAt);
    const rival = row === undefined ? { holder: UNREADABLE } : { holder: row.holder, incarnation: row.incarnation };
    const expiresInMs = Math.max(0, (bucket.maxAgeMs || numbers.leaseTtlMs) - ageMs);
    const fact = { type: 'row.held', ...rival, expiresInMs } as const;
    if (!isStandingBy(us))
      return { fact: isOverdue({ expiresInMs, revision }) ? { type: 'inquiry.unanswered' } : fact };
    sighting = sighted(before, [bucket.session, revision, storedAt, row?.incarnation].join(' '), clock.now());
    return isAbandoned(sighting, clock.now(), bucket.maxAgeMs) ? { fact, abandonedAt: revision } : { fact };
  };
  const write = async (us: Claimant, revision: number, ready: boolean) => {
    const sentAt = clock.now();
    const outcome = await rows().write({ row: rowOf(us, ready), revision });
    if (outcome.kind === 'stored') fence.renewed(sentAt);
    return outcome;
  };
  /**
   * Tries to take the lease.
   * @param replacing The revision of an abandoned lease row to overwrite, or 0 to create a new row.
   */
  const claim = async (us: Asker, signal: AbortSignal, replacing = 0): Promise<ClaimFact> => {
    const outcome = await write(us, replacing, false);
    if (outcome.kind === 'stored') return { type: 'row.stored', revision: outcome.revision };
    if (outcome.kind === 'denied')
      return { type: 'write.denied', subject: outcome.subject, operation: outcome.operation };
    if (outcome.kind === 'silent') return { type: 'write.unanswered' };
    const { fact, abandonedAt } = await look(us);
    if (abandonedAt !== undefined && replacing === 0 && !signal.aborted) return claim(us, signal, abandonedAt);
    if (fact.type === 'row.held' || fact.type === 'write.denied') return fact;
    return fact.type === 'row.ours' ? { type: 'row.stored', revision: fact.revision } : { type: 'write.unanswered' };
  };

  return leaseMachine.provide({
    actors: {
      claimLease: ask((us, signal) => claim(us, signal)),
      renewLease: ask(async ({ revision, ready, ...us }) => {
        const outcome = await write(us, revision, ready);
        switch (outcome.kind) {
          case 'stored':
            return { type: 'row.stored', revision: outcome.revision };
          case 'conflict':
            return { type: 'write.conflicted' };
          case 'denied':
            return { type: 'write.denied', subject: outcome.subject, operation: outcome.operation };
          case 'silent':
            return { type: 'write.unanswered' };
        }
      }),
      inquireLease: ask(async (us) => {
        const { fact } = await look(us);
        return fact.type === 'write.denied' ? { type: 'inquiry.unanswered' } : fact;
      }),
      releaseLease: ask(async ({ revision }) => {
        const outcome = await rows().remove({ revision });
        if (outcome.kind === 'removed') return { type: 'row.released' };
        return outcome.kind === 'conflict' ? { type: 'write.conflicted' } : { type: 'write.unanswered' };
      }),
      watchLease: listen((tell, us) =>
        rows().watch({
          bound: () => tell({ type: 'watch.bound' }),
          row: ({ row, revision }) => {
            if (row === undefined || !isOurs(row, us)) tell({ type: 'row.foreign', revision });
          },
          gone: ({ revision }) => tell({ type: 'row.gone', revision }),
          lost: (why) => tell({ type: 'watch.lost', why }),
        }),
      ),
    },
    delays: { renewEvery: numbers.leaseRenewMs, standbyProbe: numbers.standbyProbeMs, releaseGrace: numbers.releaseMs },
  });
}

/** Binds the lease machine to the lease row, and tells the fence about successful renewals. */
import { type Claimant, isOurs } from '../../domain/daemon/lease.ts';
import type { Numbers } from '../../domain/daemon/numbers.ts';
import { FORMAT } from '../../domain/wire/format.ts';
import type { LeaseRow } from '../../domain/wire/rows.ts';
import { type InquiryFact, leaseMachine } from '../../machines/daemon/lease.machine.ts';
import { ask, listen } from '../bind-effects.ts';
import type { Fence } from '../fence.ts';
import type { Clock, LeaseRows } from '../ports.ts';

export interface LeaseServices {
  /** The lease row, over the current resident connection. */
  rows(): LeaseRows;
  readonly fence: Fence;
  readonly clock: Clock;
  /** `releaseMs`: how long a stop waits for the lease to be released. */
  readonly numbers: Pick<Numbers, 'leaseTtlMs' | 'leaseRenewMs' | 'standbyProbeMs'> & { readonly releaseMs: number };
  /** What the row contains so that other processes can verify this daemon's answers. */
  proof(): Pick<LeaseRow, 'proofKey' | 'proofAttestation'>;
}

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
      ...proof(),
    };
  };
  /**
   * The broker removes an expired row up to two seconds late, after its own start for example. That is waited for. The
   * row is not replaced, because our clock may be ahead; then its holder renews it, and the wait ends.
   */
  let overdueRevision: number | undefined;
  const isOverdue = ({ ageMs, revision }: { ageMs: number; revision: number }): boolean => {
    if (ageMs < numbers.leaseTtlMs) return false;
    overdueRevision ??= revision;
    return revision === overdueRevision;
  };
  /** Finds out who holds the lease. An unreadable row counts as held by somebody else. */
  const look = async (
    us: Claimant,
  ): Promise<InquiryFact | { type: 'write.denied'; subject: string; operation: string }> => {
    const read = await rows().read();
    const isForeign = read.kind === 'unreadable' || (read.kind === 'row' && !isOurs(read.row, us));
    if (isForeign && isOverdue(read)) return { type: 'inquiry.unanswered' };
    switch (read.kind) {
      case 'absent':
        return { type: 'row.absent' };
      case 'silent':
        return { type: 'inquiry.unanswered' };
      case 'denied':
        return { type: 'write.denied', subject: read.subject, operation: read.operation };
      case 'unreadable':
        return { type: 'row.held', holder: UNREADABLE, expiresInMs: Math.max(0, numbers.leaseTtlMs - read.ageMs) };
      case 'row':
        return isOurs(read.row, us)
          ? { type: 'row.ours', revision: read.revision }
          : {
              type: 'row.held',
              holder: read.row.holder,
              incarnation: read.row.incarnation,
              expiresInMs: Math.max(0, numbers.leaseTtlMs - read.ageMs),
            };
    }
  };
  const write = async (us: Claimant, revision: number, ready: boolean) => {
    const sentAt = clock.now();
    const outcome = await rows().write({ row: rowOf(us, ready), revision });
    if (outcome.kind === 'stored') fence.renewed(sentAt);
    return outcome;
  };

  return leaseMachine.provide({
    actors: {
      claimLease: ask(async (us) => {
        const outcome = await write(us, 0, false);
        if (outcome.kind === 'stored') return { type: 'row.stored', revision: outcome.revision };
        if (outcome.kind === 'denied')
          return { type: 'write.denied', subject: outcome.subject, operation: outcome.operation };
        if (outcome.kind === 'silent') return { type: 'write.unanswered' };
        const seen = await look(us);
        if (seen.type === 'row.held' || seen.type === 'write.denied') return seen;
        return seen.type === 'row.ours'
          ? { type: 'row.stored', revision: seen.revision }
          : { type: 'write.unanswered' };
      }),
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
        const seen = await look(us);
        return seen.type === 'write.denied' ? { type: 'inquiry.unanswered' } : seen;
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

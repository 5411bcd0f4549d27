/**
 * A backlog is *deep* if INBOX is so large that a purge of the usual batch of settled entries hardly pays. A member that
 * goes on reading then lets its settled entries *wait*, outside of its window, until it has enough for a purge.
 *
 *   D1  only entries at or below the member's stored mark wait, so after a crash they count as confirmed (`lane-plan.ts`)
 *   D2  only entries below the member's first pending one wait, so one purge removes them all
 *   D3  they wait only while their member confirms *fast*, eight posts within `laneRestMs`, and the store has room
 *   D4  settled entries wait only while they are fewer than the pending ones. The batch grows with INBOX, so hundreds of
 *       members would otherwise fill INBOX faster than any of them reaches its batch
 *   D5  the entry of a hosted message never waits: the link acknowledges the message once its entry is gone
 */
import type { Numbers } from '../../../domain/daemon/numbers.ts';
import { purgeBatch } from '../../../domain/reader/purge-cost.ts';
import type { OwedCounts } from '../../writer/owed.ts';

export interface DeepBacklogPorts {
  readonly owed: Pick<OwedCounts, 'total'>;
  readonly numbers: Pick<Numbers, 'removalBatch' | 'laneRestMs'>;
  /** Default: the store has no limit. */
  readonly isShortOfRoom?: () => boolean;
}

export class DeepBacklog {
  readonly #ports: DeepBacklogPorts;
  /** The settled entries of all members. */
  #settled = 0;

  constructor(ports: DeepBacklogPorts) {
    this.#ports = ports;
  }

  get isDeep(): boolean {
    return purgeBatch(this.#ports.owed.total) > this.#ports.numbers.removalBatch;
  }

  get settled(): number {
    return this.#settled;
  }

  addSettled(count: number): void {
    this.#settled += count;
  }

  /** Whether so many entries may wait, if their member began its latest eight confirmations `paceMs` ago. */
  mayWait(count: number, paceMs: number): boolean {
    const { owed, numbers, isShortOfRoom } = this.#ports;
    if (!this.isDeep || count >= purgeBatch(owed.total) || paceMs >= numbers.laneRestMs) return false;
    return 2 * this.#settled < owed.total && isShortOfRoom?.() !== true;
  }
}

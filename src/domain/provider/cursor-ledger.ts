/**
 * The delivery cursors of one connection, on the receiving side. An identity is added once the peer has reported its
 * `delivery_ack_seq` on this connection.
 *
 * - `received` is the highest sequence that was surfaced.
 * - `acked` is the highest sequence that was acknowledged: the end of the contiguous confirmed prefix.
 *
 * Posts between the two were surfaced but are not all confirmed yet.
 */

export interface CursorOf {
  readonly agentId: string;
  readonly agent: string;
  readonly received: number;
  readonly acked: number;
}

export type Offered =
  /** The next sequence in order: surface it. */
  | { readonly kind: 'next' }
  /** Already received: repeat the acknowledgement. */
  | { readonly kind: 'duplicate'; readonly ack: number }
  /** An earlier sequence is missing: refuse it without an acknowledgement. */
  | { readonly kind: 'gap'; readonly expected: number }
  | { readonly kind: 'uncertified' };

export type Seeded =
  | { readonly kind: 'seeded' | 'unchanged' }
  /** The peer's cursor is ahead of ours: the sequences in between will never arrive. */
  | { readonly kind: 'skipped'; readonly from: number; readonly to: number };

interface Cursor {
  readonly agent: string;
  received: number;
  acked: number;
  /** Confirmed sequences above `acked` that are not contiguous with it. */
  readonly confirmed: Set<number>;
  isGapped: boolean;
  /** The highest sequence that was refused since the last one was surfaced, or 0. */
  refused: number;
}

export class CursorLedger {
  readonly #cursors = new Map<string, Cursor>();

  /** Takes over the peer's authoritative cursor of an identity. A cursor never moves back. */
  seed(agentId: string, agent: string, ackSeq: number): Seeded {
    const held = this.#cursors.get(agentId);
    if (held === undefined) {
      this.#cursors.set(agentId, {
        agent,
        received: ackSeq,
        acked: ackSeq,
        confirmed: new Set(),
        isGapped: false,
        refused: 0,
      });
      return { kind: 'seeded' };
    }
    if (ackSeq <= held.acked) {
      // The peer has had since its last reply to send again what was refused behind the skipped sequences.
      held.isGapped ||= held.refused > held.received;
      return { kind: 'unchanged' };
    }
    const from = held.acked + 1;
    if (ackSeq > held.received) held.isGapped = false;
    held.received = Math.max(held.received, ackSeq);
    held.acked = ackSeq;
    advance(held);
    return { kind: 'skipped', from, to: ackSeq };
  }

  offer(agentId: string, seq: number): Offered {
    const held = this.#cursors.get(agentId);
    if (held === undefined) return { kind: 'uncertified' };
    if (seq <= held.received) return { kind: 'duplicate', ack: held.acked };
    if (seq > held.received + 1) {
      held.isGapped = true;
      held.refused = Math.max(held.refused, seq);
      return { kind: 'gap', expected: held.received + 1 };
    }
    held.received = seq;
    held.isGapped = false;
    held.refused = 0;
    return { kind: 'next' };
  }

  /** Confirms a surfaced sequence. Returns the new end of the contiguous prefix, or undefined if it did not move. */
  confirm(agentId: string, seq: number): number | undefined {
    const held = this.#cursors.get(agentId);
    if (held === undefined || seq <= held.acked || seq > held.received) return undefined;
    held.confirmed.add(seq);
    return advance(held) ? held.acked : undefined;
  }

  /** Drops an identity that the peer no longer accepts from this link. */
  forget(agentId: string): void {
    this.#cursors.delete(agentId);
  }

  /** Number of identities whose next deliver is missing. */
  gaps(): number {
    return [...this.#cursors.values()].filter((each) => each.isGapped).length;
  }

  all(): readonly CursorOf[] {
    return [...this.#cursors].map(([agentId, { agent, received, acked }]) => ({ agentId, agent, received, acked }));
  }
}

/** Moves `acked` over the confirmed sequences directly above it, and drops those at or below it. */
function advance(cursor: Cursor): boolean {
  const before = cursor.acked;
  while (cursor.confirmed.delete(cursor.acked + 1)) cursor.acked += 1;
  for (const seq of cursor.confirmed) if (seq <= cursor.acked) cursor.confirmed.delete(seq);
  return cursor.acked > before;
}

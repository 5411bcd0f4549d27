/**
 * Tracks whether a delivery can still be acknowledged safely. An acknowledgement identifies a copy only by its sequence in the
 * stream DLV, so after a rebuild or restore of the store it could confirm a different post.
 *
 * There are two signs that the broker's state was rolled back, and neither is proof on its own:
 * - The broker's running number of deliveries does not rise. But that also happens after a crash, which keeps the copies and
 *   only loses the record of the last 100 ms of deliveries.
 * - A copy that was stored later has a sequence that is no higher than an earlier copy's. But that also happens after the
 *   broker's clock was set back. If other readers got the deliveries with the low numbers, this is the only visible sign.
 */

export interface Delivery {
  /**
   * Whether this delivery can still be acknowledged:
   * - `valid`: there has been no sign of a rollback of the broker since the delivery.
   * - `doubtful`: there was one of the two signs of a rollback (see the top of this file), so the daemon must check whether the
   *   copy is still the same.
   * - `replaced`: there were both signs, so the copy's sequence may now belong to a newer copy.
   */
  standing(): 'valid' | 'doubtful' | 'replaced';
  /** Records that the store still has this copy, which makes the delivery `valid` again. */
  verified(): void;
}

export class Deliveries {
  #lastNumber = 0;
  #newestCopy = { copySeq: 0, storedAt: 0 };
  #rollbacks = 0;
  #renumberings = 0;

  add({ number, ...copy }: { number: number; copySeq: number; storedAt: number }): Delivery {
    if (number <= this.#lastNumber) this.rolledBack();
    this.#lastNumber = number;
    if (copy.storedAt > this.#newestCopy.storedAt) {
      if (copy.copySeq <= this.#newestCopy.copySeq) this.#renumberings++;
      this.#newestCopy = copy;
    }
    let renumberings = this.#renumberings;
    let rollbacks = this.#rollbacks;
    return {
      standing: () => {
        const isRolledBack = rollbacks !== this.#rollbacks;
        const isRenumbered = renumberings !== this.#renumberings;
        if (isRolledBack && isRenumbered) return 'replaced';
        return isRolledBack || isRenumbered ? 'doubtful' : 'valid';
      },
      verified: () => {
        rollbacks = this.#rollbacks;
        renumberings = this.#renumberings;
      },
    };
  }

  /** Records that the broker has forgotten a delivery that it had made, as after a crash or a restore. */
  rolledBack(): void {
    this.#rollbacks++;
  }
}

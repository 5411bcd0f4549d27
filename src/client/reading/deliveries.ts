/**
 * Knows whether a delivery can still be acknowledged. An acknowledgement names only the sequence of a copy in DLV, so
 * after a rebuild or restore it could settle another post.
 *
 * A consumer numbers its deliveries, so a number that does not rise shows that the broker has gone back. That also happens
 * after a crash, which keeps the copies but loses the last 100 ms of deliveries. If other readers got the low numbers, the
 * only sign is a newer copy with a known sequence. That also happens after the broker's clock was set back.
 */

export interface Delivery {
  /**
   *   valid      there was no sign since that the broker has gone back
   *   doubtful   there was one; only the store can tell whether the copy is the same
   *   replaced   there were both: it has given a known sequence to a newer copy
   */
  standing(): 'valid' | 'doubtful' | 'replaced';
  /** The store still has this copy. */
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

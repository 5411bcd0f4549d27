/**
 * The entries that were withdrawn from members. Hosted agents of one member share the entry of a message, and INBOX does
 * not tell one that was withdrawn for one of them from one that the member has confirmed.
 */

export interface Withdrawal {
  /** Key of the lifecycle that the entry was for. */
  readonly member: string;
  readonly msgId: string;
  readonly entrySeq: number;
}

export interface WithdrawalStore {
  /** Includes what other processes have added. */
  read(): Withdrawals;
  /** They are on disk when this resolves. */
  add(withdrawals: readonly Withdrawal[]): Promise<void>;
}

export class Withdrawals {
  readonly #entrySeqs = new Map<string, number[]>();

  constructor(all: readonly Withdrawal[]) {
    for (const { member, msgId, entrySeq } of all)
      this.#entrySeqs.set(`${member} ${msgId}`, [...this.entrySeqsOf(member, msgId), entrySeq]);
  }

  /** The sequences of the member's withdrawn entries of this message, oldest first. */
  entrySeqsOf(member: string, msgId: string): readonly number[] {
    return this.#entrySeqs.get(`${member} ${msgId}`) ?? [];
  }

  has({ member, msgId, entrySeq }: Withdrawal): boolean {
    return this.entrySeqsOf(member, msgId).includes(entrySeq);
  }
}

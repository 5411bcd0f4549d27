/**
 * How many entries each member has, for the quota and for choosing how to remove entries. The numbers are read from the
 * store once, and then updated with every write and removal. If they are wrong, a limit shifts a little; no entry is
 * lost or leaked.
 */
export class OwedCounts {
  #counts = new Map<string, number>();
  #total = 0;

  /** Entries of all members. */
  get total(): number {
    return this.#total;
  }

  restart(counts: ReadonlyMap<string, number>): void {
    this.#counts = new Map(counts);
    this.#total = [...counts.values()].reduce((sum, count) => sum + count, 0);
  }

  of(member: string): number {
    return this.#counts.get(member) ?? 0;
  }

  add(member: string, count: number): void {
    const next = Math.max(0, this.of(member) + count);
    this.#total += next - this.of(member);
    if (next === 0) this.#counts.delete(member);
    else this.#counts.set(member, next);
  }
}

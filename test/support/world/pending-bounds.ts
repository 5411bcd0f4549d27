/**
 * What an answer may say of pending posts. The daemon reads at several moments between a request and its answer, so the ledger
 * gives two bounds: what was pending all that time, and what may have been at some moment. At rest they are the same.
 */
import type { JobWorld } from './job-world.ts';
import type { Job, Stay } from './ledger.ts';
import type { Person } from './people.ts';

export interface Range<T = Stay> {
  readonly least: T[];
  readonly most: T[];
}

export const narrowed = <T>({ least, most }: Range<T>, is: (each: T) => unknown): Range<T> => ({
  least: least.filter(is),
  most: most.filter(is),
});
export const mapped = <T, U>({ least, most }: Range<T>, to: (each: T) => U): Range<U> => ({
  least: least.map(to),
  most: most.map(to),
});

const isThere = ({ stream, at }: Stay): boolean => stream.get(at) !== undefined;
const copiesOf = ({ job, at }: Stay): Stay[] => job.stays.filter(({ entryAt }) => entryAt === at);

/** Made when the request is sent, and read when its answer comes. */
export class PendingBounds {
  readonly #world: JobWorld;
  readonly #since: number;
  readonly #isAtRest: boolean;
  /** The entries that were still in INBOX, although the daemon had had the time to hear of their confirmation. */
  readonly #confirmed: Stay[];
  /** Those of them that a count may include (`docs/decisions/reader.md`). */
  readonly #unrecovered: Stay[];

  constructor(world: JobWorld, isAtRest: boolean) {
    this.#world = world;
    this.#since = world.ledger.now();
    this.#isAtRest = isAtRest;
    this.#confirmed = this.#stays('entry').filter(
      // Above the stored mark, a confirmed post may come again.
      (entry) =>
        entry.confirmedAtLull < world.network.lulls &&
        entry.at <= world.storedMark(entry.job.to) &&
        !copiesOf(entry).some(isThere),
    );
    // Until the member's state is recovered, a count finds only those that can wait for a purge.
    const canWait = ({ job, at }: Stay) => world.isDeep && this.entries(job.to).most.every((other) => other.at > at);
    this.#unrecovered = this.#confirmed.filter((entry) => !isAtRest && !world.stateOf(entry.job.to) && !canWait(entry));
  }

  /** Whether a confirmed entry of the agent has been in INBOX all the time, and now waits for a purge. */
  hasWaiting(person: Person): boolean {
    const waitingTo = this.#world.waitingTo(person);
    return this.#confirmed.some((entry) => entry.job.to === person && entry.at <= waitingTo && isThere(entry));
  }

  /** The pending entries, for the operations that do not check the agent's right to each post. */
  unchecked(person: Person): Range {
    const most = this.#stays('entry', person).filter((entry) => !this.#confirmed.includes(entry));
    const least = most.filter((entry) => (this.#isAtRest ? !this.#isLate(entry) : this.#wasPendingThroughout(entry)));
    return { least, most };
  }

  /** The pending entries that the agent may read. */
  entries(person: Person): Range {
    const { least, most } = this.unchecked(person);
    return { least, most: this.#isAtRest ? least : most };
  }

  /** As `unchecked`, for the operations that count without reading each entry. */
  counted(person: Person): Range {
    const { least, most } = this.unchecked(person);
    return { least, most: [...most, ...this.#unrecovered.filter(({ job }) => job.to === person)] };
  }

  messages(place: 'copy' | 'parked' | 'outcome', person: Person): Range {
    const most = this.#stays(place, person);
    return { most, least: most.filter((stay) => this.#hasStayed(stay)) };
  }

  /** The jobs that are pending or parked. */
  open(person: Person, entries = this.entries(person)): Range<Job> {
    const parked = this.messages('parked', person);
    const jobs = (bound: keyof Range) => [...new Set([...entries[bound], ...parked[bound]].map(({ job }) => job))];
    return { least: jobs('least'), most: jobs('most') };
  }

  #wasPendingThroughout(entry: Stay): boolean {
    if (!this.#hasStayed(entry) || !entry.job.isPromised()) return false;
    const copies = copiesOf(entry);
    if (copies.some((copy) => this.#hasStayed(copy))) return true;
    // Parking takes the copy before the entry.
    return entry.job.mustStay && copies.every(isThere);
  }

  /** An entry that a leave has missed stays until the hand-off reaches it (`docs/decisions/cursors.md`). */
  #isLate({ job: { channel, to }, generation, at }: Stay): boolean {
    const interval = this.#world.intervals.of(channel, to.key, generation);
    return interval?.leaveCursor !== undefined && at > this.#world.storedMark(to);
  }

  #hasStayed(stay: Stay): boolean {
    return stay.stored < this.#since && isThere(stay);
  }

  /** The messages that were in this place at some moment since the request. */
  #stays(place: Stay['place'], person?: Person): Stay[] {
    return this.#world.ledger.all
      .flatMap((job) => (job.to === (person ?? job.to) ? job.stays : []))
      .filter((stay) => stay.place === place && (stay.removed ?? Infinity) > this.#since);
  }
}

/**
 * The model of jobs: what each agent is owed, what may have ended that, and where the stores had it. A request may be carried
 * out at any time after it was sent, so it counts as a cause from then on, whether it is answered or not.
 */

import { memberKey } from '../../../src/domain/names.ts';
import { COPY_ENTRY_HEADER, readCopy } from '../../../src/domain/wire/copy.ts';
import { MEMBER_HEADER, readEntry } from '../../../src/domain/wire/entry.ts';
import { readKeptOutcome } from '../../../src/domain/wire/kept.ts';
import { readParked } from '../../../src/domain/wire/parked.ts';
import { shortId } from '../../../src/services/short-id.ts';
import type { MemoryBroker } from '../memory/broker.ts';
import type { MemoryStream } from '../memory/stream.ts';
import type { Person } from './people.ts';

type Place = 'entry' | 'copy' | 'parked' | 'outcome';

/** A message in a store. The times are those of `Ledger.now`; `removed` is unset while the message is there. */
export interface Stay {
  readonly job: Job;
  readonly place: Place;
  readonly stream: MemoryStream;
  readonly at: number;
  readonly stored: number;
  removed?: number;
  /** Of an entry or a parked post: the membership that it belongs to. */
  readonly generation?: number;
  /** Of a copy: the sequence of its entry. */
  readonly entryAt?: number;
  /** Of an entry: the network's `lulls` when its copy was confirmed. */
  confirmedAtLull?: number;
}

const OPEN: readonly Place[] = ['entry', 'copy', 'parked'];

/** One post for one agent. */
export class Job {
  readonly stays: Stay[] = [];
  /** What an agent has done that may end it. */
  cause: string | undefined;
  /** An answer has said that it is removed for good. */
  ended: 'cancelled' | 'skipped' | undefined;
  /** The first reply of its recipient. */
  reply: Job | undefined;
  retries = 0;

  /** @param of `to`, `from`, `channel`, `seq`, `id`, `isPromised()`, and perhaps a `parent` or the job that it `answers`. */
  constructor(of: object) {
    Object.assign(this, of);
  }

  toString(): string {
    return `${this.channel}#${this.seq} for ${this.to.name}`;
  }

  get key() {
    return { channel: this.channel, seq: this.seq, id: shortId(this.id) };
  }
  get isDirect(): boolean {
    return this.channel.startsWith('to.');
  }
  get hasSurfaced(): boolean {
    return this.to.surfaced.some(({ seq }) => seq === this.seq);
  }
  /** The jobs above it, from the top. */
  get above(): Job[] {
    return this.parent === undefined ? [] : [...this.parent.above, this.parent];
  }

  /** Nothing has happened that may end it, or a job above it. */
  get mustStay(): boolean {
    return this.cause === undefined && this.isPromised() && (this.parent?.mustStay ?? true);
  }

  isIn(...places: Place[]): boolean {
    return this.stays.some(({ place, stream, at }) => places.includes(place) && stream.get(at) !== undefined);
  }
  /** Whether it was in one of the places at some time since then. */
  wasIn(places: readonly Place[], since: number): boolean {
    return this.stays.some(({ place, removed = Infinity }) => places.includes(place) && removed > since);
  }
  /** Whether one message has kept it in this place since then. */
  stayedIn(place: Place, since: number): boolean {
    return this.stays.some((stay) => stay.place === place && stay.stored < since && stay.stream.get(stay.at));
  }
  hadEntry(by = Infinity): boolean {
    return this.stays.some(({ place, stored }) => place === 'entry' && stored < by);
  }
  /** Whether it had its entry by then, and nothing may have ended it. */
  wasOpen(since: number): boolean {
    return this.mustStay && this.hadEntry(since);
  }
  /** Whether it has had its entry, and no store has had it since then. */
  wasGone(since: number): boolean {
    return this.hadEntry() && !this.wasIn(OPEN, since);
  }
  wasOrphan(since: number): boolean {
    return this.above.some((job) => job.wasGone(since));
  }
}

export class Ledger {
  readonly #jobs = new Map<string, Job>();
  #now = 0;

  constructor({ space, inbox, dlv }: MemoryBroker) {
    const note = (place: Place, stream: MemoryStream, at: number, key: string, seq: number, more = {}) => {
      const job = this.#jobs.get(`${key} ${seq}`);
      job?.stays.push({ job, place, stream, at, stored: this.#now, ...more });
    };
    inbox.listen((kept) => {
      const { subject, header, data, seq } = kept;
      const read = subject.includes('.=parked.') ? readParked(space, kept) : readEntry(space, subject, header, data);
      if (read?.entry) {
        const { generation } = read.entry;
        note('note' in read ? 'parked' : 'entry', inbox, seq, memberKey(read.member), read.entry.seq, { generation });
      }
      const outcome = subject.includes('.=outcome.') && readKeptOutcome(space, kept);
      if (outcome) note('outcome', inbox, seq, header(MEMBER_HEADER), outcome.entry.seq);
    });
    dlv.listen(({ subject, header, data, seq }) => {
      const read = readCopy(space, subject, header, data);
      const entryAt = Number(header(COPY_ENTRY_HEADER));
      if (read.kind === 'copy') note('copy', dlv, seq, memberKey(read.member), read.copy.seq, { entryAt });
    });
  }

  get all(): Job[] {
    return [...this.#jobs.values()];
  }
  add(job: Job): Job {
    this.#jobs.set(`${job.to.key} ${job.seq}`, job);
    return job;
  }
  of(person: Person, seq: number): Job {
    return this.#jobs.get(`${person.key} ${seq}`);
  }

  /** A time that lies after all that the stores have done so far, and before all that they do later. */
  now(): number {
    this.#now++;
    for (const { stays } of this.#jobs.values()) {
      for (const stay of stays) if (stay.stream.get(stay.at) === undefined) stay.removed ??= this.#now;
    }
    return this.#now;
  }

  /** What must not be true at any moment. */
  faults(): string[] {
    return this.all.flatMap((job) => {
      if (job.ended && job.isIn('copy', 'parked')) return `${job} was ${job.ended}, and has come again`;
      if (!job.hadEntry()) return [];
      const what = job.parent === undefined ? job : `the wanted child ${job}`;
      if (job.mustStay && !job.isIn(...OPEN)) {
        return `${what} has vanished without a cause`;
      }
      const isOutcome = job.answers?.reply === job && job.answers.parent?.mustStay;
      return isOutcome && !job.isIn('outcome') ? `the outcome ${job} of a wanted child is not kept` : [];
    });
  }
}

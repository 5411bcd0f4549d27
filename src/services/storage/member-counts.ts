/**
 * Counts the memberships of a space. Every retired agent has left delete markers in their bucket, so that is listed once;
 * after that, only the rows that were written since are read.
 */
import { isMarker } from '../../domain/wire/rows.ts';
import { bucketStream, buckets, keySubject } from '../../domain/wire/subjects.ts';
import type { GatedBroker } from '../nats/connection/gated-broker.ts';
import { StreamStore } from '../nats/streams/stream-store.ts';
import { must } from './must.ts';

/** Upper limits: they include members that have left, and those that were retired before the listing. */
export interface Counted {
  /** The members of the largest channel. */
  readonly most: number;
  /** The members of all channels. */
  readonly all: number;
  /** The length of the longest key. */
  readonly nameBytes: number;
}

/** If more rows have changed, a new listing is quicker than reading them. */
const MOST_CHANGED = 1_000;

export class MemberCounts {
  readonly #bucket: string;
  /** `created`: a rebuilt bucket has other sequences. */
  #known: { readonly created: string | undefined; readonly keys: Keys; seq: number } | undefined;

  constructor(space: string) {
    this.#bucket = buckets(space).members;
  }

  async read(broker: GatedBroker): Promise<Counted> {
    const store = new StreamStore(broker, bucketStream(this.#bucket));
    const [filter, prefix] = [keySubject(this.#bucket, '>'), keySubject(this.#bucket, '').length];
    const { created, state } = must(await store.info(), 'reply').value;
    const known = this.#known;
    if (known !== undefined && known.created === created && known.seq <= state.last_seq) {
      if (known.seq === state.last_seq) return known.keys.counted;
      const page = await store.page({ filter, after: known.seq, limit: MOST_CHANGED });
      if (page.kind === 'read' && page.pending === 0) {
        for (const { subject, header } of page.messages) known.keys.set(subject.slice(prefix), !isMarker(header));
        known.seq = Math.max(state.last_seq, page.messages.at(-1)?.seq ?? 0);
        return known.keys.counted;
      }
    }
    const keys = new Keys();
    for (const subject of must(await store.subjects(filter), 'read').subjects.keys())
      keys.set(subject.slice(prefix), true);
    this.#known = { created, keys, seq: state.last_seq };
    return keys.counted;
  }
}

/** The keys of the rows, which are `CHANNEL/MEMBER`. */
class Keys {
  readonly #keys = new Set<string>();
  readonly #byChannel = new Map<string, number>();
  readonly #byMember = new Map<string, number>();
  /** For each number of members, how many channels have it. */
  readonly #bySize = new Map<number, number>();
  #nameBytes = 0;

  set(key: string, exists: boolean): void {
    if (this.#keys.has(key) === exists) return;
    if (exists) this.#keys.add(key);
    else this.#keys.delete(key);
    const channel = key.slice(0, key.indexOf('/'));
    const step = exists ? 1 : -1;
    const size = count(this.#byChannel, channel, step);
    count(this.#byMember, key.slice(channel.length), step);
    if (size > 0) count(this.#bySize, size, 1);
    if (size - step > 0) count(this.#bySize, size - step, -1);
    this.#nameBytes = Math.max(this.#nameBytes, key.length);
  }

  get counted(): Counted {
    return { most: Math.max(0, ...this.#bySize.keys()), all: this.#byMember.size, nameBytes: this.#nameBytes };
  }
}

/** Returns the new count. One of zero is removed. */
function count<Key>(counts: Map<Key, number>, key: Key, step: number): number {
  const now = (counts.get(key) ?? 0) + step;
  if (now === 0) counts.delete(key);
  else counts.set(key, now);
  return now;
}

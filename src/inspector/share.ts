/**
 * Limits how many records are kept. Up to a rate, all are. Beyond it they are sampled: a total for each second, and for
 * each kind of record a burst followed by a low rate. Rare events are therefore always kept, however busy the process
 * is. This bounds the cost of watching a busy process.
 */
export interface ShareBounds {
  /** Records per second that are kept whatever their kind. What is unused is saved for `SAVED_S` seconds. */
  readonly unsampled: number;
  /** Sampled records per second, in total. */
  readonly perSecond: number;
  /** How many records of one kind are kept at once. A kind is a machine and an event type, or an effect. */
  readonly burst: number;
  /** Records of one kind per second after the burst. */
  readonly perKind: number;
}

export const usualShare: ShareBounds = { unsampled: 3_000, perSecond: 500, burst: 20, perKind: 2 };
const SAVED_S = 2;

/** XState puts the actor's id into these event types. All actors count as one kind. */
const OF_ACTORS = ['xstate.done.actor', 'xstate.error.actor'];
/** How many kinds are remembered. There are far fewer, unless event names are generated. */
const MOST_KINDS = 2_000;

interface Bucket {
  left: number;
  at: number;
}

/** Takes one record from a token bucket that holds `burst` and gains `rate` each second. */
function spend(bucket: Bucket, at: number, burst: number, rate: number): boolean {
  const left = Math.min(burst, bucket.left + (Math.max(0, at - bucket.at) / 1_000) * rate);
  bucket.at = at;
  bucket.left = left < 1 ? left : left - 1;
  return left >= 1;
}

export class Share {
  readonly #bounds: ShareBounds;
  readonly #kinds = new Map<string, Map<string, Bucket>>();
  readonly #all: Bucket = { left: Infinity, at: 0 };
  #count = 0;
  #began = 0;
  #kept = 0;

  constructor(bounds: ShareBounds) {
    this.#bounds = bounds;
  }

  /** Whether to keep a record made at `at` (milliseconds). `of` is the machine or effect, `type` the event type. */
  take(at: number, of: string, type: string): boolean {
    const { unsampled, burst, perKind } = this.#bounds;
    if (spend(this.#all, at, SAVED_S * unsampled, unsampled)) return true;
    const ago = at - this.#began;
    if (ago >= 1_000 || ago < 0) {
      this.#began = at;
      this.#kept = 0;
    }
    if (this.#kept >= this.#bounds.perSecond) return false;
    const kind = this.#kind(at, of, OF_ACTORS.find((prefix) => type.startsWith(prefix)) ?? type);
    if (!spend(kind, at, burst, perKind)) return false;
    this.#kept += 1;
    return true;
  }

  #kind(at: number, of: string, type: string): Bucket {
    const known = this.#kinds.get(of)?.get(type);
    if (known !== undefined) return known;
    if (this.#count >= MOST_KINDS) {
      this.#kinds.clear();
      this.#count = 0;
    }
    const kinds = this.#kinds.get(of) ?? new Map<string, Bucket>();
    const made: Bucket = { left: this.#bounds.burst, at };
    this.#kinds.set(of, kinds.set(type, made));
    this.#count += 1;
    return made;
  }
}

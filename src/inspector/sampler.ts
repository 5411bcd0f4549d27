/**
 * Limits how many records are kept: a total for each second, and for each kind of record a burst followed by a low
 * rate. Rare events are therefore always kept, however busy the process is, while frequent ones are sampled. This
 * bounds the cost of watching a busy process. While a viewer reads and the process is not busy, all are kept.
 */
export interface SamplerLimits {
  /** Records per second, in total. */
  readonly perSecond: number;
  /** How many records of one kind are kept at once. A kind is a machine and an event type, or an effect. */
  readonly burst: number;
  /** Records of one kind per second after the burst. */
  readonly perKind: number;
}

export const defaultLimits: SamplerLimits = { perSecond: 500, burst: 20, perKind: 2 };

/** XState puts the actor's id into these event types. All actors count as one kind. */
const OF_ACTORS = ['xstate.done.actor', 'xstate.error.actor'];
/** How many kinds are remembered. There are far fewer, unless event names are generated. */
const MAX_KINDS = 2_000;

/** Records per second above which a process is busy, and by how many it may exceed that rate for a while. */
const BUSY_RATE = 3_000;
const BUSY_EXCESS = 6_000;

interface Kind {
  left: number;
  at: number;
}

export class Sampler {
  /** Whether a viewer reads the records. */
  isRead = false;
  readonly #bounds: SamplerLimits;
  readonly #kinds = new Map<string, Map<string, Kind>>();
  #count = 0;
  #began = 0;
  #kept = 0;
  #excess = 0;
  #lastAt = 0;

  constructor(bounds: SamplerLimits) {
    this.#bounds = bounds;
  }

  /** Whether to keep a record made at `at` (milliseconds). `of` is the machine or effect, `type` the event type. */
  take(at: number, of: string, type: string): boolean {
    if (this.isRead && !this.#isBusy(at)) return true;
    const ago = at - this.#began;
    if (ago >= 1_000 || ago < 0) {
      this.#began = at;
      this.#kept = 0;
    }
    if (this.#kept >= this.#bounds.perSecond) return false;
    const kind = this.#kind(at, of, OF_ACTORS.find((prefix) => type.startsWith(prefix)) ?? type);
    const { burst, perKind } = this.#bounds;
    const left = Math.min(burst, kind.left + (Math.max(0, at - kind.at) / 1_000) * perKind);
    kind.at = at;
    kind.left = left < 1 ? left : left - 1;
    if (left < 1) return false;
    this.#kept += 1;
    return true;
  }

  /** A leaky bucket that skipped records fill too, so that a process counts as busy for as long as it is. */
  #isBusy(at: number): boolean {
    const leaked = (Math.max(0, at - this.#lastAt) / 1_000) * BUSY_RATE;
    this.#lastAt = at;
    this.#excess = Math.min(2 * BUSY_EXCESS, Math.max(0, this.#excess - leaked) + 1);
    return this.#excess > BUSY_EXCESS;
  }

  #kind(at: number, of: string, type: string): Kind {
    const known = this.#kinds.get(of)?.get(type);
    if (known !== undefined) return known;
    if (this.#count >= MAX_KINDS) {
      this.#kinds.clear();
      this.#count = 0;
    }
    const kinds = this.#kinds.get(of) ?? new Map<string, Kind>();
    const made: Kind = { left: this.#bounds.burst, at };
    this.#kinds.set(of, kinds.set(type, made));
    this.#count += 1;
    return made;
  }
}

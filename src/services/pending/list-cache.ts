/** Keeps lists of posts within a bound in bytes. It makes room by dropping those that were not used for longest. */

/** `memory`: about how many bytes it takes. */
export type Cached = { readonly memory: number };

/** The memory of an empty list. Its key counts too, because an agent chooses the channel in it. */
const LIST_BYTES = 1_000;

export class ListCache {
  readonly #most: number;
  /** A quota may allow a list beyond the bound. That list counts for only this much, so that it can be completed. */
  readonly mostOfOne: number;
  /** The list that was used last is at the end. */
  readonly #lists = new Map<string, { list: Cached; weight: number }>();
  #weight = 0;

  constructor(mostBytes: number) {
    this.#most = mostBytes;
    this.mostOfOne = (3 / 4) * mostBytes;
  }

  /** Lists of different types must have different keys. */
  get<List extends Cached>(key: string): List | undefined {
    return this.#lists.get(key)?.list as List | undefined;
  }

  /** Call it after each use. Default: the list that the key has, unless that was dropped. */
  keep(key: string, list: Cached | undefined = this.get(key)): void {
    if (list === undefined) return;
    const weight = Math.min(list.memory + LIST_BYTES + 2 * key.length, this.mostOfOne);
    this.drop(key);
    this.#lists.set(key, { list, weight });
    this.#weight += weight;
    for (const oldest of this.#lists.keys()) {
      if (this.#weight <= this.#most) break;
      this.drop(oldest);
    }
  }

  drop(key: string): void {
    this.#weight -= this.#lists.get(key)?.weight ?? 0;
    this.#lists.delete(key);
  }
}

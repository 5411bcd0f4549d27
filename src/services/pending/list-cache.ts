/** Keeps lists of posts within a bound. It makes room by dropping those that were not used for longest. */
import type { PostList } from './post-list.ts';

/** An empty list takes the memory of so many posts. */
const LIST_WEIGHT = 10;
const CHARS_PER_POST = 100;

/** The memory of a list, as a number of posts. Its key counts too, because an agent chooses the channel in it. */
const weightOf = (list: { readonly size: number }, key: string): number =>
  list.size + LIST_WEIGHT + Math.floor(key.length / CHARS_PER_POST);

export class ListCache<List extends { readonly size: number } = PostList> {
  /** Posts in all lists together. */
  readonly most: number;
  /** The list that was used last is at the end. */
  readonly #lists = new Map<string, { list: List; weight: number }>();
  #weight = 0;

  constructor(most: number) {
    this.most = most;
  }

  get(key: string): List | undefined {
    return this.#lists.get(key)?.list;
  }

  /** Call it after each use. The list counts for `mostWeight` posts at most. */
  keep(key: string, list: List, mostWeight: number = Number.POSITIVE_INFINITY): void {
    const weight = Math.min(weightOf(list, key), mostWeight);
    this.drop(key);
    this.#lists.set(key, { list, weight });
    this.#weight += weight;
    for (const oldest of this.#lists.keys()) {
      if (this.#weight <= this.most) break;
      this.drop(oldest);
    }
  }

  drop(key: string): void {
    this.#weight -= this.#lists.get(key)?.weight ?? 0;
    this.#lists.delete(key);
  }
}

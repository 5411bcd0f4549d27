/** One hosted agent's marks in memory, and when they go to disk: mostly as changes, and now and then whole. */
import { type Held, type MarkChange, type MarkStore, Marks, REMEMBERED } from '../../domain/provider/marks.ts';

/** A message takes three changes, so writing the whole marks after so many adds one or two ids to each message's cost. */
const MOST_APPENDED = 2 * REMEMBERED;

/** Every member throws if the disk fails, and its next use tries again. */
export class KeptMarks {
  readonly #agentId: string;
  readonly #store: MarkStore;
  #read: Marks | undefined;
  #unwritten: MarkChange[] = [];
  /** How many changes may still be appended. None while the file may end in half a line. */
  #room = 0;

  constructor(agentId: string, store: MarkStore) {
    this.#agentId = agentId;
    this.#store = store;
  }

  get #marks(): Marks {
    this.#read ??= new Marks(this.#store.read(this.#agentId));
    return this.#read;
  }

  get held(): ReadonlyMap<string, Held> {
    return this.#marks.held;
  }

  /** By message id, the numbers of the deliveries that have an entry or may have one. */
  get numbers(): ReadonlyMap<string, number> {
    const numbers = new Map(this.#marks.storing);
    for (const [msgId, { seq }] of this.held) if (seq !== undefined) numbers.set(msgId, seq);
    return numbers;
  }

  /** Writes that these messages are about to be stored. A repeated attempt writes nothing. */
  keepStoring(posts: readonly { msgId: string; seq: number }[]): void {
    for (const { msgId, seq } of posts) if (this.#marks.storing.get(msgId) !== seq) this.set(msgId, seq);
    this.keep();
  }

  isSettled(msgId: string): boolean {
    return this.#marks.settled.has(msgId);
  }

  set(...change: MarkChange): void {
    this.#marks.apply(change);
    this.#unwritten.push(change);
  }

  /** Writes what has changed. This must happen before it is acted upon. */
  keep(): void {
    if (this.#unwritten.length === 0) return;
    const left = this.#room - this.#unwritten.length;
    this.#room = 0;
    if (left >= 0) this.#store.append(this.#agentId, this.#unwritten);
    else this.#store.write(this.#agentId, this.#marks.whole());
    this.#room = left >= 0 ? left : MOST_APPENDED;
    this.#unwritten = [];
  }
}

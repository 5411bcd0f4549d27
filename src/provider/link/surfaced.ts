/**
 * The messages that this process has surfaced last, to recognize one that the server sends again. Its sequence would not
 * do: a restored server gives that to a new message. A message that is forgotten counts as new.
 */
import { hash } from 'node:crypto';

/** Each takes about 100 bytes. */
const REMEMBERED = 100_000;

export class SurfacedMessages {
  readonly #most: number;
  #newer = new Set<string>();
  #older = new Set<string>();

  constructor(most: number = REMEMBERED) {
    this.#most = most;
  }

  /** Notes the message, and returns whether this agent has had it before. */
  note(agentId: string, msgId: string): boolean {
    // The server chooses the length of both ids.
    const key = hash('sha256', JSON.stringify([agentId, msgId]), 'base64');
    const isKnown = this.#newer.has(key) || this.#older.has(key);
    this.#newer.add(key);
    if (2 * this.#newer.size >= this.#most) [this.#older, this.#newer] = [this.#newer, new Set()];
    return isKnown && msgId !== '';
  }
}

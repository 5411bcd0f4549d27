/** Removes the copies of posts that are parked. To the reader, each is a copy that its member has confirmed. */
import { type Member, memberKey } from '../../../domain/names.ts';
import type { Copies } from '../../ports.ts';

const REMEMBERED = 4_096;

type Copy = { member: Member; seq: number };
const keyOf = ({ member, seq }: Copy): string => `${memberKey(member)} ${seq}`;

export class ParkedCopies {
  /** The port, which also reports what is removed here. */
  readonly copies: Copies;
  /** For each of the latest copies, the sequence of its post if that was parked. */
  readonly #posts = new Map<string, number | undefined>();
  #listener: Parameters<Copies['hearSettled']>[0] | undefined;

  constructor(copies: Copies) {
    this.copies = {
      ...copies,
      hearSettled: (listener) => {
        this.#listener = listener;
        return copies.hearSettled({
          ...listener,
          // The broker reports the removal of a copy that was pulled as its termination.
          settled: (each) => (each.how === 'terminated' && this.#posts.has(keyOf(each))) || listener.settled(each),
        });
      },
    };
  }

  /** Whether this copy was parked lately: a request whose answer was lost is repeated. */
  has(copy: Copy, post: number): boolean {
    return this.#posts.get(keyOf(copy)) === post;
  }

  async remove(copy: Copy, post?: number): ReturnType<Copies['remove']> {
    const [oldest = ''] = this.#posts.set(keyOf(copy), post).keys();
    if (this.#posts.size > REMEMBERED) this.#posts.delete(oldest);
    const outcome = await this.copies.remove({ seqs: [copy.seq] });
    if (outcome.kind === 'removed') this.#listener?.settled({ ...copy, how: 'confirmed' });
    return outcome;
  }
}

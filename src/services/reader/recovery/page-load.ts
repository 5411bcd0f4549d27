/**
 * One read of a member's next entries, with their posts, for a step to hand off. Entries whose sequences are listed are
 * read directly, and others are searched for. The writer goes on adding to the list while the read is under way.
 */
import type { Member } from '../../../domain/names.ts';
import type { Entries, HeldEntry } from '../../ports.ts';
import { type BodyPorts, withPosts } from '../hand-off/bodies.ts';
import { Upcoming } from '../members/upcoming.ts';

/** Posts that a lane loads for one step. */
const PAGE_BYTES = 4 * 1024 * 1024;

/** The first entries that a member may have. `heldBackBytes`: the size of the next copy, if the member has no room for it. */
export interface Admitted<T extends HeldEntry> {
  readonly entries: readonly T[];
  readonly heldBackBytes?: number;
}

/** Entries with their posts, further ones by sequence, and the sequence up to which they cover the store. */
export interface Page extends Admitted<HeldEntry> {
  readonly seqs: readonly number[];
  readonly upTo: number;
  /** Only after a search: whether it has reached the member's last entry. */
  readonly isEnd?: boolean;
}

interface Recipient {
  readonly member: Member;
  admit(entries: readonly HeldEntry[], mostBytes: number): Admitted<HeldEntry>;
}

export class PageLoad {
  /** The list that the member keeps during the read. */
  readonly list: Upcoming;
  readonly #wanted: { seqs: number[] } | { after: number; limit: number };

  /** Steps have looked at all entries up to `position`, and the member has `room` for so many copies. */
  constructor(list: Upcoming, position: number, room: number) {
    const seqs = list.unloaded(room);
    const after = Math.max(position, list.last);
    this.#wanted = seqs.length > 0 ? { seqs } : { after, limit: room };
    // If a search reaches the end, the entries that the writer reports meanwhile are all that follow.
    this.list = seqs.length > 0 ? list : new Upcoming('none', after);
  }

  /** `given-anew`: a listed sequence belongs to another member now. */
  async read(ports: BodyPorts & { entries: Entries }, to: Recipient): Promise<Page | 'silent' | 'given-anew'> {
    const wanted = { member: to.member, ...this.#wanted };
    const read = await ('seqs' in wanted ? ports.entries.at(wanted) : ports.entries.page(wanted));
    if (read.kind === 'silent' || read.kind === 'given-anew') return read.kind;
    const admitted = to.admit(read.entries, PAGE_BYTES);
    const whole = await withPosts(ports, admitted.entries);
    if (whole.kind === 'silent') return 'silent';
    const seqs = read.entries.slice(whole.entries.length).map(({ seq }) => seq);
    const extent = 'more' in read ? { upTo: read.entries.at(-1)?.seq ?? 0, isEnd: !read.more } : { upTo: read.readTo };
    return { ...admitted, entries: whole.entries, seqs, ...extent };
  }

  /**
   * Puts the page at the head of the member's present list, or of a new one, and returns that list. Undefined: the page
   * was read by the sequences of a list that has been forgotten since.
   * @param handled Entries that have a copy or are settled. By the time of the step, a removal may have hidden that.
   */
  merge(present: Upcoming, page: Page, handled: ReadonlySet<number>): Upcoming | undefined {
    if (present !== this.list && page.isEnd === undefined) return undefined;
    const list = present !== this.list || page.isEnd === false ? new Upcoming('some') : present;
    if (page.heldBackBytes !== undefined) list.unload();
    const entries = page.entries.map((held) => ({ ...held, isHandled: handled.has(held.seq) }));
    list.replaceUpTo(page.upTo, [...entries, ...page.seqs]);
    return list;
  }
}

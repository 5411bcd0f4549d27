/**
 * The entries that an interrupted round or catch-up has stored. The broker knows their ids for a few minutes, so after a
 * longer outage they have to be read (docs/decisions/ids.md). What cannot be read is stored again.
 */
import { createHash } from 'node:crypto';
import { type Member, memberKey } from '../../domain/names.ts';
import type { Entries, EntryToStore, HeldEntry, Posts, Rows } from '../ports.ts';

const PAGE = 256;
/** How many sequences are read at most, since a start waits for it. */
const FURTHEST = 2 ** 16;

/** With the post's bytes, because a CHAT that has lost its end assigns the same sequences again. */
const printOf = (key: string, { entry, post }: Pick<HeldEntry, 'entry' | 'post'>): string =>
  createHash('sha256').update(`${key} ${entry?.seq} ${entry?.generation} `).update(post).digest('base64');

export class StoredBefore {
  readonly #prints = new Set<string>();
  #lastPost = 0;

  /** The entries of the posts that the writer has not acknowledged. They are the end of INBOX. */
  static async ofRounds({
    entries,
    posts,
    rows,
  }: {
    entries: Entries;
    posts: Posts;
    rows: Rows;
  }): Promise<StoredBefore> {
    const found = new StoredBefore();
    const [place, frontier] = await Promise.all([posts.place(), posts.frontier()]);
    // A consumer that is missing starts again at the stored floor.
    const known = place.kind === 'place' ? { row: place } : await rows.floor();
    if (!('row' in known) || frontier.kind === 'silent') return found;
    const floor = known.row?.floor ?? 0;
    if (floor >= frontier.seq) return found;
    const counts = await entries.counts({});
    if (counts.kind !== 'read' || counts.counts.size === 0) return found;
    let after = counts.lastSeq;
    for (let step = 1; after > 0 && step < FURTHEST; step *= 2) {
      after = Math.max(0, after - step);
      const probe = await entries.pageOfAll({ after, limit: 1 });
      if (probe.kind !== 'read') break;
      // The sequence in an entry of a provider link is not one of CHAT.
      const entry = probe.held[0]?.held.entry;
      const isTelling = entry !== undefined && !entry.channel.startsWith('hosted.');
      if (isTelling && entry.seq <= floor) break;
    }
    for (let more = true; more; ) {
      const page = await entries.pageOfAll({ after, limit: PAGE });
      if (page.kind !== 'read') break;
      for (const { key, held } of page.held) found.#add(key, held, floor);
      ({ upTo: after, more } = page);
    }
    return found;
  }

  /** One member's entries of posts above `floor`. */
  static async ofMember(entries: Entries, member: Member, floor: number): Promise<StoredBefore> {
    const found = new StoredBefore();
    for (let after: number | undefined = 0; after !== undefined; ) {
      const page = await entries.page({ member, after, limit: PAGE });
      if (page.kind !== 'read') break;
      for (const held of page.entries) found.#add(memberKey(member), held, floor);
      after = page.more ? page.entries.at(-1)?.seq : undefined;
    }
    return found;
  }

  #add(key: string, held: HeldEntry, floor: number): void {
    if (held.entry === undefined || held.entry.seq <= floor) return;
    this.#prints.add(printOf(key, held));
    this.#lastPost = Math.max(this.#lastPost, held.entry.seq);
  }

  has(wanted: EntryToStore): boolean {
    return wanted.entry.seq <= this.#lastPost && this.#prints.has(printOf(wanted.key, wanted));
  }
}

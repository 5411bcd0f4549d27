/**
 * The entries that an interrupted round or catch-up has stored. The broker knows their ids for a few minutes, so after a
 * longer outage they have to be read (docs/decisions/ids.md). A damaged entry is stored again.
 */
import { type Member, memberKey } from '../../domain/names.ts';
import type { Entries, EntryToStore, HeldEntry, Posts, Rows, Silent } from '../ports.ts';
import { sha256 } from './route-post.ts';

const PAGE = 256;
/** How many sequences are read at most, since a start waits for it. */
const MAX_SCAN = 2 ** 16;
/** Probes in a row that have to find older posts. One may have met a catch-up or a provider link's entry. */
const PROBES = 3;

type Read = { kind: 'read' } | Silent;
const READ = { kind: 'read' } as const;
const unlessDamaged = (page: Silent): Read => ('damaged' in page ? READ : page);

/** With the post's bytes, because a CHAT that has lost its end assigns the same sequences again. */
const fingerprintOf = (
  key: string,
  { entry, post }: Pick<HeldEntry, 'entry' | 'post'>,
  digest = sha256(post),
): string => sha256(`${key} ${entry?.seq} ${entry?.generation} ${digest}`);

export class StoredBefore {
  /** The sequence of each entry's post, by the entry's print. */
  readonly #posts = new Map<string, number>();
  #lastPost = 0;

  /** Adds the entries of the posts that the writer has not acknowledged. They are the end of INBOX. */
  async readRounds({ entries, posts, rows }: { entries: Entries; posts: Posts; rows: Rows }): Promise<Read> {
    const [consumer, frontier] = await Promise.all([posts.consumerInfo(), posts.frontier()]);
    if (frontier.kind === 'silent') return frontier;
    // A consumer that is missing starts again at the stored floor.
    const known = consumer.kind === 'info' ? { row: consumer } : await rows.floor();
    if (!('row' in known)) return known;
    const floor = known.row?.floor ?? 0;
    for (const [fingerprint, post] of this.#posts) if (post <= floor) this.#posts.delete(fingerprint);
    if (floor >= frontier.seq) return READ;
    const counts = await entries.counts({});
    if (counts.kind === 'silent' || counts.counts.size === 0) return counts;
    let after = counts.lastSeq;
    for (let step = 4, older = 0; after > 0 && step < MAX_SCAN && older < PROBES; step *= 2) {
      after = Math.max(0, after - step);
      const probe = await entries.pageOfAll({ after, limit: 1 });
      if (probe.kind === 'silent') return unlessDamaged(probe);
      const post = probe.held[0]?.held.entry?.seq ?? frontier.seq;
      older = post <= floor || post > frontier.seq ? older + 1 : 0;
    }
    for (let more = true; more;) {
      const page = await entries.pageOfAll({ after, limit: PAGE });
      if (page.kind === 'silent') return unlessDamaged(page);
      for (const { key, held } of page.held) this.#add(key, held, floor);
      ({ upTo: after, more } = page);
    }
    return READ;
  }

  /** Adds one member's entries of a channel's posts above `floor`. */
  async readMember(
    entries: Entries,
    { member, channel }: { member: Member; channel: string },
    floor: number,
  ): Promise<Read> {
    for (let after: number | undefined = 0; after !== undefined;) {
      const page = await entries.page({ member, channel, after, limit: PAGE });
      if (page.kind === 'silent') return unlessDamaged(page);
      for (const held of page.entries) this.#add(memberKey(member), held, floor);
      after = page.more ? page.entries.at(-1)?.seq : undefined;
    }
    return READ;
  }

  #add(key: string, held: HeldEntry, floor: number): void {
    if (held.entry === undefined || held.entry.seq <= floor) return;
    this.#posts.set(fingerprintOf(key, held, held.body?.sha256), held.entry.seq);
    this.#lastPost = Math.max(this.#lastPost, held.entry.seq);
  }

  has(wanted: EntryToStore): boolean {
    return (
      wanted.entry.seq <= this.#lastPost && this.#posts.has(fingerprintOf(wanted.key, wanted, wanted.large?.sha256))
    );
  }
}

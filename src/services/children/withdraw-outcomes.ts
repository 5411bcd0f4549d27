/** Removes the stored outcomes of an agent's child jobs once that agent may no longer read them. */
import type { Member } from '../../domain/names.ts';
import type { Entry } from '../../domain/wire/entry.ts';
import type { Entries, Kept, Rows } from '../ports.ts';
import { Access } from '../reader/access/access.ts';
import type { ChildIndex } from './child-index.ts';

export interface OutcomePorts {
  readonly kept: Kept;
  readonly children: ChildIndex;
  readonly entries: Entries;
  readonly rows: Rows;
}

const PAGE = 256;

/**
 * Removes the stored outcomes of child jobs that the member may no longer read. It checks the oldest first. All of them are
 * posts on the member's own direct channel, so if it may keep the oldest, it may keep the others.
 * @param isClosed Whether the member has lost access to an entry by leaving its channel. That also applies to an entry that it
 *   got through a mention.
 * @returns False if a request to the broker has failed, so that some outcomes may still have to be removed.
 */
export async function withdrawOutcomes(
  { kept, children, entries, rows }: OutcomePorts,
  member: Member,
  isClosed: (entry: Entry) => boolean = () => false,
): Promise<boolean> {
  if (!children.has(member)) return true;
  for (let range = { after: 0, limit: 1 }; ;) {
    const page = await kept.outcomes({ member, ...range });
    if (page.kind === 'silent') return false;
    const posts = page.items.map(({ entry }) => entry);
    const access = await Access.read(rows, member, posts);
    if (access === 'silent') return false;
    const seqs = page.items.filter(({ entry }) => isClosed(entry) || access.mustTakeBack(entry)).map(({ at }) => at);
    if (seqs.length > 0 && (await entries.remove({ seqs, owners: [] })).kind !== 'removed') return false;
    if (!page.more || seqs.length < page.items.length) return true;
    range = { after: page.upTo, limit: PAGE };
  }
}

/** Removes the stored outcomes of child jobs once the agent that asked them may no longer read those outcomes. */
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
 * Checks the oldest outcome first. All of an agent's outcomes are posts on its own direct channel, so if it may keep the
 * oldest, it may keep the others.
 * @param isClosed Whether the agent has lost an entry by leaving the channel. A leave also ends its access to mentions there.
 * @returns False if the broker has failed, so that some outcomes may still have to be removed.
 */
export async function withdrawOutcomes(
  { kept, children, entries, rows }: OutcomePorts,
  member: Member,
  isClosed: (entry: Entry) => boolean = () => false,
): Promise<boolean> {
  if (!children.has(member)) return true;
  for (let range = { after: 0, limit: 1 }; ; ) {
    const page = await kept.outcomes({ member, ...range });
    if (page.kind === 'silent') return false;
    const posts = page.items.map(({ entry }) => entry);
    const access = await Access.read(rows, member, posts);
    if (access === 'silent') return false;
    const seqs = page.items.filter(({ entry }) => isClosed(entry) || access.mustTakeBack(entry)).map(({ at }) => at);
    if (seqs.length > 0 && (await entries.remove({ seqs })).kind !== 'removed') return false;
    if (!page.more || seqs.length < page.items.length) return true;
    range = { after: page.upTo, limit: PAGE };
  }
}

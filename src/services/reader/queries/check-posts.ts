/** Tells a member which of the posts that it has fetched are still pending. It reads only their own entries. */
import type { Member } from '../../../domain/names.ts';
import type { EntryName, EntryState } from '../../../domain/wire/ops/pending.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import type { HeldEntry } from '../../ports.ts';
import { answered } from '../../silence.ts';
import { Access } from '../access/access.ts';
import type { OwedPorts } from './owed-answers.ts';
import { stillPending } from './peek.ts';
import { pageOf, readAt } from './read-at.ts';

export async function checkPosts(
  ports: OwedPorts,
  member: Member,
  { posts }: ArgsOf<'checkPosts'>,
): Promise<DataOf<'checkPosts'>> {
  // The posts are not kept, because senders choose their size.
  const found: Pick<HeldEntry, 'seq' | 'storedAt' | 'entry'>[] = [];
  await readAt(
    posts.map(({ key }) => key),
    async (range) => pageOf(answered(await ports.entries.page({ member, ...range })).entries),
    ({ seq, storedAt, entry }) => found.push({ seq, storedAt, entry }),
  );
  const pending = await stillPending(ports, member, found);
  const entries = found.flatMap(({ entry }) => entry ?? []);
  const access = answered(await Access.read(ports.rows, member, entries));
  const stateOf = ({ key, channel, seq }: EntryName): EntryState => {
    const entry = found.find((held) => held.seq === key)?.entry;
    const isThere = entry?.channel === channel && entry.seq === seq && pending.has(key);
    return isThere && !access.mustTakeBack(entry) ? 'pending' : 'absent';
  };
  return { states: posts.map(stateOf) };
}

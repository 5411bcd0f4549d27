/** Removes the parked posts that their member may no longer read. */
import type { Member } from '../../../domain/names.ts';
import type { ParkedGroup } from '../../../domain/wire/parked.ts';
import type { Parked, Rows } from '../../ports.ts';
import { Access } from '../access/access.ts';

/** A parked post was within its interval, and stays there while the membership is open. */
const ANY_POST = Number.MAX_SAFE_INTEGER;

/**
 * The channel of each post that was removed; undefined if some may be left.
 * @param isClosed By a leave, which also ends the channel's mentions.
 */
export async function withdrawParked(
  { parked, rows }: { parked: Parked; rows: Rows },
  member: Member,
  isClosed: (group: ParkedGroup) => boolean = () => false,
): Promise<string[] | undefined> {
  const read = await parked.counts({ member });
  if (read.kind === 'silent') return undefined;
  if (read.groups.length === 0) return [];
  const groups = read.groups.map((group) => ({ ...group, seq: ANY_POST }));
  const access = await Access.read(rows, member, groups);
  if (access === 'silent') return undefined;
  const channels: string[] = [];
  for (const group of groups) {
    if (!isClosed(group) && !access.mustTakeBack(group)) continue;
    const purged = await parked.purge({ group, upTo: read.lastSeq });
    if (purged.kind !== 'removed') return undefined;
    channels.push(...Array<string>(purged.count).fill(group.channel));
  }
  return channels;
}

/**
 * Counts the posts that a narrower grant or a retirement takes back. They are counted before the change, because the
 * daemon begins to remove them as soon as it sees the new row.
 */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { coveredByAny, readMember } from '../../domain/names.ts';
import { parkedIn, parkedOf } from '../../domain/wire/parked.ts';
import { streams } from '../../domain/wire/subjects.ts';
import { readAgent } from '../../manager/roster.ts';
import { countsOf } from '../../services/nats/streams/entries.ts';
import { StreamStore } from '../../services/nats/streams/stream-store.ts';
import { askAdmin, gatedBroker } from '../shared/admin-rail.ts';
import { type Opened, withConnection } from '../shared/open-mesh.ts';
import { plural } from '../shared/table.ts';
import type { Workspace } from '../shared/workspace.ts';

/** The change waits for the count, so a daemon that takes longer to answer from its memory is not asked for one. */
const AWAKE_MS = 2_000;

/** Numbers of posts on channels. */
type Counts = readonly { readonly channel: string; readonly count: number }[];

/** The pending and parked posts of an agent. Undefined if they cannot be counted, which must not prevent the change. */
export function unreadPosts(workspace: Workspace, principal: string): Promise<Counts | undefined> {
  return withConnection(workspace, 'manager', (opened) => count(opened, workspace.space, principal)).catch(
    (error: unknown) => {
      if (!(error instanceof Plane3Error)) throw error;
      return undefined;
    },
  );
}

async function count(opened: Opened, space: string, principal: string): Promise<Counts | undefined> {
  const agent = await readAgent({ connection: opened.connection, space }, principal);
  const member = readMember(`${principal}.${agent?.lifecycleUid}`);
  if (member === undefined || !agent?.read) return undefined;
  const awake = await askAdmin({ ...opened, space, timeoutMs: AWAKE_MS }, 'readersOf', { principals: [] });
  if (awake.kind === 'silent') return undefined;
  // The entries of confirmed posts stay for a while. A review removes them.
  const reviewed = await askAdmin({ ...opened, space }, 'reauthorize', { principal, lifecycleUid: member.uid });
  if (reviewed.kind !== 'answered') return undefined;
  const inbox = new StreamStore(gatedBroker(opened), streams(space).inbox);
  const [pending, parked] = await Promise.all([
    countsOf(inbox, space, 'dinbox', member),
    inbox.subjects(parkedOf(space, member)),
  ]);
  if (pending.kind !== 'read' || parked.kind !== 'read') return undefined;
  return [
    ...[...(pending.channels ?? [])].map(([channel, count]) => ({ channel, count })),
    ...parkedIn(parked.subjects),
  ];
}

/** How many of these posts an agent loses that may now read these patterns; null if that is unknown. */
export const takenBackOf = (unread: Counts | undefined, read: readonly string[]): number | null =>
  unread?.reduce((sum, { channel, count }) => (coveredByAny(read, channel) ? sum : sum + count), 0) ?? null;

export function takenBackText(count: number | null): string {
  if (count === null) return '\n  It is unknown how many pending posts this takes back.';
  return count === 0 ? '' : `\n  Took back ${plural(count, 'post')} that it had not confirmed.`;
}

/** Compares CHAT with its cursors: the sequences of posts that rows have recorded, such as that of a join. */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { readJson, shaped } from '../../domain/wire/message.ts';
import { floorRowSchema } from '../../domain/wire/rows.ts';
import { type MemberRows, must, type Store } from './store.ts';

/** CHAT had reached `seq` when the row was stored. */
interface Cursor {
  readonly seq: number;
  readonly storedAt: number;
}

export async function chatCursors(store: Store, memberships: MemberRows['memberships']): Promise<Cursor[]> {
  const joins = memberships.map(({ row, storedAt }) => ({ seq: row.joinCursor, storedAt }));
  const grants = (await store.acls()).map(({ acl, storedAt }) => ({
    seq: acl.kind === 'grant' ? (acl.directAfter ?? acl.addedAfter ?? 0) : 0,
    storedAt,
  }));
  const classes = (await store.channels()).map(({ row, storedAt }) => ({
    seq: row.earlier?.at(-1)?.upTo ?? 0,
    storedAt,
  }));
  const floors = await store.read('lanes', (_, { data, storedAt }) => {
    const row = shaped(floorRowSchema, readJson(data));
    return row && { seq: row.floor, storedAt };
  });
  return [...joins, ...grants, ...classes, ...floors];
}

/**
 * Returns the last sequence of a shortened CHAT before new posts were added, or `lastSeq` if none is known to be new.
 * A post is new if a cursor had reached its sequence before it was stored, and it is later than every post that was fanned
 * out. The second test guards against a clock that was set back.
 */
export async function endBeforeNewPosts(store: Store, lastSeq: number): Promise<number> {
  const newest = must(await store.rows.floor(), 'read').row?.newest;
  if (newest === undefined || store.isOnCluster) return lastSeq;
  const cursors = await chatCursors(store, await store.memberships());
  const highest = cursors.reduce((most, { seq }) => Math.max(most, seq), 0);
  const { position } = must(await store.posts.consumerInfo(), 'info');
  // Skip the posts that the writer has received, and those up to `newest.after`, whose times cannot be compared.
  const range = { after: Math.max(position, newest.after), before: Math.min(highest, lastSeq) + 1 };
  let end = lastSeq;
  for await (const page of store.posts.walk({ channel: '>', ...range, forwards: false, limit: 1 })) {
    if ('damaged' in page) break;
    if ('kind' in page) throw new Plane3Error('up.store-unread', { reason: page.why });
    for (const { seq, storedAt } of page) {
      const isReused = cursors.some((cursor) => cursor.seq >= seq && cursor.storedAt < storedAt);
      if (!isReused || storedAt <= newest.at) return end;
      end = seq - 1;
    }
  }
  return end;
}

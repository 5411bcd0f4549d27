/**
 * Finds the last post that each member was handed, by its mark. A mark can be ahead of the writer for two reasons: the
 * writer's position lags after a crash, or the mark names a post of a CHAT that was lost since. Trusting such a stale mark
 * would lose posts, so a mark that is ahead counts only if it provably names a post of the present CHAT.
 */
import { type Member, memberKey } from '../../domain/names.ts';
import { readPost } from '../../domain/wire/message.ts';
import type { StoredMessage } from '../../domain/wire/stored.ts';
import { streams } from '../../domain/wire/subjects.ts';
import { RestoreMark } from '../../services/nats/streams/restore-mark.ts';
import { sha256 } from '../../services/writer/route-post.ts';
import { readLosses } from './losses.ts';
import { must, type Store } from './store.ts';

/**
 * Returns that post's sequence, by the member's key.
 * @param isMended INBOX has lost only some records, so it still has its epoch.
 */
export async function handedPosts(store: Store, position: number, isMended: boolean): Promise<Map<string, number>> {
  const earlier = new RestoreMark();
  must(await earlier.read(store.daemon, store.space), 'read');
  // Before the first repair, no CHAT was replaced. Old releases began no epoch, but recorded their losses.
  const isFirstRepair = isMended && earlier.epoch === 0 && readLosses(store).lost.length === 0;
  const handed = new Map<string, number>();
  for (const { member, mark, storedAt } of await store.marks()) {
    const { post = 0, handedTo } = mark;
    if (post > position) {
      const named = await postAt(store, post);
      if (named === undefined) continue;
      const isProven = isFirstRepair ? named.storedAt <= storedAt : await isEntryOf(store, member, handedTo, named);
      if (!isProven) continue;
    }
    handed.set(memberKey(member), post);
  }
  return handed;
}

async function postAt(store: Store, seq: number): Promise<StoredMessage | undefined> {
  const next = await store.messages(streams(store.space).chat, { from: seq - 1, limit: 1, endsAtDamage: true }).next();
  return !next.done && next.value.seq === seq ? next.value : undefined;
}

/** Whether the member's entry with this sequence exists, and is for this very post. */
async function isEntryOf(store: Store, member: Member, entrySeq: number, post: StoredMessage): Promise<boolean> {
  if (entrySeq === 0) return false;
  const found = must(await store.entries.at({ member, seqs: [entrySeq] }), 'read', 'given-anew');
  const [held] = found.kind === 'read' ? found.entries : [];
  const read = readPost(store.space, post.subject, post.data);
  if (held?.entry?.seq !== post.seq || read.kind === 'poison') return false;
  return (held.body?.sha256 ?? sha256(held.post)) === sha256(read.data);
}

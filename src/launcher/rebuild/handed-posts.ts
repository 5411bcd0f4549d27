/**
 * Finds the last post that each member was handed, by its mark. A mark can be ahead of the writer for two reasons: the
 * writer's position lags after a crash, or the mark names a post of a CHAT that was lost since. Trusting such a stale mark
 * would lose posts, so a mark that is ahead counts only if it provably names a post of the present CHAT.
 */
import { type Member, memberKey } from '../../domain/names.ts';
import { readPost } from '../../domain/wire/message.ts';
import type { StoredMessage } from '../../domain/wire/stored.ts';
import { sha256 } from '../../services/writer/route-post.ts';
import { must, type Store } from './store.ts';

/** Returns the `post` of each mark that counts, by the member's key. */
export async function handedPosts(store: Store, position: number): Promise<Map<string, number>> {
  const handed = new Map<string, number>();
  for (const { member, mark } of await store.marks()) {
    const { post = 0, handedTo } = mark;
    if (post > position) {
      const named = await store.postAfter(post - 1);
      if (named?.seq !== post || !(await isEntryOf(store, member, handedTo, named))) continue;
    }
    handed.set(memberKey(member), post);
  }
  return handed;
}

/** Whether the member's entry with this sequence exists, and is for this very post. */
async function isEntryOf(store: Store, member: Member, entrySeq: number, post: StoredMessage): Promise<boolean> {
  if (entrySeq === 0) return false;
  const answer = await store.entries.at({ member, seqs: [entrySeq] });
  if ('damaged' in answer) return false;
  const found = must(answer, 'read', 'given-anew');
  const [held] = found.kind === 'read' ? found.entries : [];
  const read = readPost(store.space, post.subject, post.data);
  if (held?.entry?.seq !== post.seq || read.kind === 'poison') return false;
  return (held.body?.sha256 ?? sha256(held.post)) === sha256(read.data);
}

/** Gives entries that refer to a body their post (`src/domain/wire/body.ts`). */
import { readPost } from '../../../domain/wire/message.ts';
import type { Entries, HeldEntry, Posts, Silent } from '../../ports.ts';
import { sha256 } from '../../writer/route-post.ts';

export interface BodyPorts {
  readonly space: string;
  readonly entries: Pick<Entries, 'bodies'>;
  readonly posts: Pick<Posts, 'range'>;
}

/** The size of an entry's post, whether it is at hand or not. */
export const postBytes = ({ body, post }: HeldEntry): number => body?.bytes ?? post.length;

/**
 * The same entries, each with its post; the caller bounds their size. A body that is damaged or gone is replaced by the
 * post in CHAT. If that is gone too, the entry comes back as foreign, with the reason `no-body`.
 */
export async function withPosts(
  ports: BodyPorts,
  entries: readonly HeldEntry[],
): Promise<{ kind: 'read'; entries: readonly HeldEntry[] } | Silent> {
  const seqs = entries.flatMap(({ body }) => body?.seq ?? []);
  if (seqs.length === 0) return { kind: 'read', entries };
  const read = await ports.entries.bodies({ seqs: [...new Set(seqs)].sort((a, b) => a - b) });
  if (read.kind === 'silent') return read;
  const whole: HeldEntry[] = [];
  for (const { body, ...held } of entries) {
    if (body === undefined || held.entry === undefined) {
      whole.push(held);
      continue;
    }
    const isIt = (data: Uint8Array | undefined): boolean => data !== undefined && sha256(data) === body.sha256;
    let post = read.bodies.get(body.seq);
    if (!isIt(post)) {
      post = undefined;
      const { channel, seq } = held.entry;
      const history = await ports.posts.range({ channel, after: seq - 1, upTo: seq }, async ([stored]) => {
        const kept = stored && readPost(ports.space, stored.subject, stored.data);
        if (kept?.kind === 'post' && isIt(kept.data)) post = kept.data;
        return true;
      });
      if (history.kind === 'silent') return history;
    }
    whole.push(post === undefined ? { ...held, entry: undefined, why: 'no-body' } : { ...held, post });
  }
  return { kind: 'read', entries: whole };
}

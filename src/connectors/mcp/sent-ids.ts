/**
 * The ids of the agent's own posts that MCP shows with U+FFFD. A model repeats an id as it was shown. If that form went to
 * the mesh, a retry would store a second post, and a cancel would miss its job.
 */
import { recipientOf } from '../../domain/client/direct.ts';
import { isNamed } from '../../domain/client/thread.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { bareChannel } from '../../domain/names.ts';
import { Recent } from './keeper.ts';
import { isShownAs } from './shown.ts';

/** The id and the destination of a post, or of a call that sends or cancels one. */
export type Sent = Partial<Record<'id' | 'to' | 'channel', string | undefined>>;

/** Whether the call names the post's channel or its recipient, or names no destination at all. */
export function mayShareDestination(post: Sent, call: Sent): boolean {
  if (!call.to && !call.channel) return true;
  const [postChannel, callChannel] = [bareChannel(post.channel), bareChannel(call.channel)];
  if (callChannel && callChannel === postChannel) return true;
  const [postTo, callTo] = [post.to || recipientOf(postChannel), call.to || recipientOf(callChannel)];
  return !!postTo && !!callTo && (isNamed(postTo, callTo) || isNamed(callTo, postTo));
}

/** An id as a refusal lists it: with `\u` escapes as plain text, because some applications cannot send an unpaired surrogate. */
const spelledOut = (id: string): string => JSON.stringify(id).slice(1, -1).replaceAll('\ufffd', '\\ufffd');

export class SentIds {
  readonly #posts = new Recent<Sent>();
  /** Maps each spelling that a refusal has listed to its id. Only these are decoded, since an id can contain a backslash. */
  readonly #listed = new Recent<string>();

  /** Remembers an id with an unpaired surrogate or a real U+FFFD, because MCP shows both in the same way. */
  note({ id = '', to = '', channel = '' }: Sent): void {
    if (id.toWellFormed().includes('\ufffd')) this.#posts.set(JSON.stringify([id, to, channel]), { id, to, channel });
  }

  /** The remembered ids that were sent or cancelled at the call's destination; all of them if it names none. */
  idsAt(call: Sent): string[] {
    return [...this.#posts.values()].flatMap((post) => (mayShareDestination(post, call) ? (post.id ?? []) : []));
  }

  /**
   * The exact id of the post that a call means. If no such post is known, returns the call's own id.
   * @throws Plane3Error `mcp.which-id` if the call can mean several posts.
   */
  exactId(call: Sent & { id: string }): string {
    const isMeant = (id: string): boolean => isShownAs(id, call.id) || id === this.#listed.get(call.id);
    const ids = [...new Set(this.idsAt(call).filter(isMeant))];
    if (ids.length <= 1) return ids[0] ?? call.id;
    for (const id of ids) this.#listed.set(spelledOut(id), id);
    const listed = ids.map((id) => `"${spelledOut(id)}"`).join(', ');
    throw new Plane3Error('mcp.which-id', { count: ids.length, ids: listed });
  }
}

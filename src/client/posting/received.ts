/** Finds the direct posts with a given id that this agent has received. A reply that has only that id needs their sender. */
import { markOf } from '../../domain/client/direct.ts';
import type { Message } from '../../domain/wire/message.ts';
import type { Abortable } from '../abort.ts';
import type { Lookups, ThreadRead } from '../lookups.ts';

export type ReceivedLookups = Pick<Lookups, 'pending' | 'newest' | 'history'>;

interface Search extends Abortable {
  /** A direct channel. On that of another agent, the search finds the posts that this agent has sent. */
  readonly channel: string;
  readonly id: string;
  /** The search stops at the first post for which this returns true. Without it, the whole history is read. */
  isEnough?(question: Message): boolean;
}

/** The history is searched backwards in steps. Each step reaches this many times further back than the one before it. */
const GROWTH = 16;

/** Returns the matching posts, oldest first. A post appears more than once if several reads have found it. */
export async function findReceived(lookups: ReceivedLookups, search: Search): Promise<Message[]> {
  const found: ThreadRead['items'] = [];
  for await (const { items } of readsFor(lookups, search)) {
    found.push(...items.filter(({ msg }) => msg.id === search.id && markOf(msg) !== undefined));
    if (found.some(({ msg }) => search.isEnough?.(msg))) break;
  }
  return found.sort((a, b) => a.seq - b.seq).map(({ msg }) => msg);
}

/** Reads the pending posts, and then the history backwards in growing steps, so that a recent post is found quickly. */
async function* readsFor(lookups: ReceivedLookups, search: Search): AsyncGenerator<Pick<ThreadRead, 'items'>> {
  const { channel, id, signal, isEnough } = search;
  yield lookups.pending(channel, { id, after: 0 }, signal);
  let upTo = Number.POSITIVE_INFINITY;
  if (isEnough !== undefined) {
    const items = await lookups.newest(channel, undefined, signal);
    yield { items };
    const first = items.at(0)?.seq ?? 0;
    const last = items.at(-1)?.seq ?? 0;
    for (let span = (last - first + 1) * GROWTH; span < last; span *= GROWTH) {
      yield lookups.history(channel, { id, after: last - span, upTo }, signal);
      upTo = last - span;
    }
  }
  yield lookups.history(channel, { id, after: 0, upTo }, signal);
}

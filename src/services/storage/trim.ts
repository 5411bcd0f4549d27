/** Trims the posts of each sender and channel to `--history`, without removing one that the writer has to see. */
import type { StreamRoom } from '../../domain/storage/chat-limit.ts';
import { historyIn, isGuarded } from '../../domain/storage/history-limit.ts';
import { streams } from '../../domain/wire/subjects.ts';
import type { GatedBroker } from '../nats/connection/gated-broker.ts';
import { StreamStore } from '../nats/streams/stream-store.ts';
import { LivePosts } from './live-posts.ts';
import { must } from './must.ts';

const PAGE = 1_000;

export interface Trimming {
  readonly broker: GatedBroker;
  readonly chat: StreamRoom;
  /** Every post up to this sequence is fanned out. */
  readonly floor: number;
  /** Is awaited before posts above the floor are removed, so that the writer does not report them as lost. */
  announce(): Promise<void>;
}

export class Trimmer {
  readonly #space: string;
  /** At the last listing: the end of CHAT, the floor, `--history`, and the most posts that a subject kept. */
  #listed = { lastSeq: 0, floor: -1, history: 0, most: Number.POSITIVE_INFINITY };

  constructor(space: string) {
    this.#space = space;
  }

  async trim({ broker, chat, floor, announce }: Trimming): Promise<void> {
    const history = historyIn(chat.config);
    // Removing a hundredth at a time spares the broker a write for every post.
    const allowed = history + Math.floor(history / 100);
    const { last_seq: lastSeq, messages } = chat.state;
    const before = this.#listed;
    const added = lastSeq < before.lastSeq ? messages : lastSeq - before.lastSeq;
    const isSame = added === 0 && floor === before.floor && history === before.history;
    if (!isGuarded(chat.config) || isSame || Math.min(messages, before.most + added) <= allowed) return;
    const store = new StreamStore(broker, streams(this.#space).chat);
    const live = new LivePosts(broker, this.#space);
    let announced: Promise<void> | undefined;
    let most = 0;
    for (const [subject, count] of must(await store.subjects('>'), 'read').subjects) {
      const excess = count > allowed ? count - history : 0;
      const { upTo, later } = await choose({ store, live, subject, floor, lastSeq }, excess);
      if (Math.max(upTo, later.at(-1) ?? 0) > floor) announced ??= announce();
      await announced;
      // A purge that keeps a number of posts would count them when it runs, and could reach posts that wait.
      const purged = must(await store.purge({ filter: subject, upTo }), 'removed').count;
      must(await store.remove(later), 'removed');
      most = Math.max(most, count - purged - later.length);
    }
    this.#listed = { lastSeq, floor, history, most };
  }
}

/** Of a subject's oldest `excess` posts, those that may go: all up to `upTo`, and `later` ones behind a post that stays. */
async function choose(
  of: { store: StreamStore; live: LivePosts; subject: string; floor: number; lastSeq: number },
  excess: number,
): Promise<{ upTo: number; later: number[] }> {
  const { store, live, subject, floor, lastSeq } = of;
  const chosen = { upTo: 0, later: [] as number[] };
  const end = excess > 0 && (await live.mayFollow(subject, floor + 1)) ? lastSeq : floor;
  let isBehindOwed = false;
  for (let [after, left] = [0, excess]; left > 0 && after < end; ) {
    const page = await store.page({ filter: subject, after, limit: Math.min(PAGE, left) });
    if (page.kind === 'silent' && page.damaged) break;
    const { messages, pending } = must(page, 'read');
    for (const post of messages.filter(({ seq }) => seq <= end)) {
      if (post.seq > floor && (await live.isOwed(post))) isBehindOwed = true;
      else if (isBehindOwed) chosen.later.push(post.seq);
      else chosen.upTo = post.seq;
    }
    left -= messages.length;
    after = (pending > 0 ? messages.at(-1)?.seq : undefined) ?? end;
  }
  return chosen;
}

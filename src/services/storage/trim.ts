/** Chooses the posts of each sender and channel beyond `--history`, but none that the writer has to see. */
import type { StreamRoom } from '../../domain/storage/chat-limit.ts';
import { historyIn, isGuarded } from '../../domain/storage/history-limit.ts';
import { streams } from '../../domain/wire/subjects.ts';
import type { GatedBroker } from '../nats/connection/gated-broker.ts';
import { StreamStore } from '../nats/streams/stream-store.ts';
import { LivePosts, storedBytes } from './live-posts.ts';
import { must } from './must.ts';

const PAGE = 1_000;

/** Of one subject: all posts up to `upTo`, and `later` ones behind a post that stays. */
export type Cut = { subject: string; upTo: number; later: number[]; posts: number; bytes: number };
type Choice = { store: StreamStore; live: LivePosts; subject: string; floor: number; end: number; history: number };

export class Trimmer {
  readonly #space: string;
  /** At the last listing: the end of CHAT, the floor, `--history`, and the most posts that a subject had. */
  #listed = { lastSeq: 0, floor: -1, history: 0, most: Number.POSITIVE_INFINITY, isCut: false };

  constructor(space: string) {
    this.#space = space;
  }

  /** @param floor Every post up to this sequence is fanned out. */
  async plan(broker: GatedBroker, { config, state }: StreamRoom, floor: number): Promise<Cut[]> {
    const [history, lastSeq, before] = [historyIn(config), state.last_seq, this.#listed];
    // Removing a hundredth at a time spares the broker a write for every post.
    const allowed = history + Math.floor(history / 100);
    const added = lastSeq < before.lastSeq ? state.messages : lastSeq - before.lastSeq;
    const isSame = added === 0 && floor === before.floor && history === before.history && !before.isCut;
    if (!isGuarded(config) || isSame || Math.min(state.messages, before.most + added) <= allowed) return [];
    const [store, live] = [new StreamStore(broker, streams(this.#space).chat), new LivePosts(broker, this.#space)];
    const cuts: Cut[] = [];
    let most = 0;
    for (const [subject, count] of must(await store.subjects('>'), 'read').subjects) {
      most = Math.max(most, count);
      if (count <= allowed) continue;
      const end = (await live.isLive(subject, lastSeq)) ? lastSeq : floor;
      const cut = await choose({ store, live, subject, floor, end, history }, count - history);
      if (cut.posts > 0) cuts.push(cut);
    }
    this.#listed = { lastSeq, floor, history, most, isCut: cuts.length > 0 };
    return cuts;
  }
}

/** Those of a subject's oldest `excess` posts that may go, up to the sequence `end`. */
async function choose(of: Choice, excess: number): Promise<Cut> {
  const { store, live, subject, floor, end, history } = of;
  const cut: Cut = { subject, upTo: 0, later: [], posts: 0, bytes: 0 };
  let isBehindOwed = false;
  for (let [after, left] = [0, excess]; left > 0 && after < end;) {
    const page = await store.page({ filter: subject, after, limit: Math.min(PAGE, left) });
    if (page.kind === 'silent' && page.damaged) break;
    const { messages, pending } = must(page, 'read');
    // Somebody else may have trimmed since the posts were counted.
    const excessive = messages.slice(0, Math.max(0, messages.length + pending - history));
    for (const post of excessive.filter(({ seq }) => seq <= end)) {
      const isOwed = post.seq > floor && (await live.isOwed(post));
      isBehindOwed ||= isOwed;
      if (isOwed) continue;
      if (isBehindOwed) cut.later.push(post.seq);
      else cut.upTo = post.seq;
      cut.posts += 1;
      cut.bytes += storedBytes(post);
    }
    left -= messages.length;
    after = (pending > 0 ? messages.at(-1)?.seq : undefined) ?? end;
  }
  return cut;
}

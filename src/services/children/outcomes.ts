/**
 * Finds the stored outcomes of child jobs: their replies, and notices that there was no output. A job's outcomes are indexed
 * in memory only once one of them is searched for.
 */
import { isAnswer } from '../../domain/client/job.ts';
import type { Member } from '../../domain/names.ts';
import type { KeptOutcome } from '../../domain/wire/kept.ts';
import { type Message, readJson } from '../../domain/wire/message.ts';
import type { Kept } from '../ports.ts';
import { type Hint, type Indexed, PostList } from '../reader/queries/post-list.ts';
import { readAt } from '../reader/queries/read-at.ts';
import { answered } from '../silence.ts';
import type { ChildIndex, ParentJob } from './child-index.ts';

const PAGE = 256;
/** One request reads at most this many non-empty pages of outcomes. The next request continues from there. */
const PAGES_PER_REQUEST = 4;

export class KeptOutcomes {
  readonly #kept: Kept;
  readonly #children: ChildIndex;
  readonly #lists = new WeakMap<ParentJob, PostList>();
  /** For each job, its `lastPost` when `measure` last indexed all its outcomes. */
  readonly #measuredAt = new WeakMap<ParentJob, number>();

  constructor({ kept, children }: { kept: Kept; children: ChildIndex }) {
    this.#kept = kept;
    this.#children = children;
  }

  /**
   * Returns the positions in INBOX at which the outcomes of these children may be. `unknown` means that indexing is not
   * finished, and the caller should ask again.
   */
  async hints(member: Member, ids: readonly string[]): Promise<Hint[] | 'unknown'> {
    const wanted = ids.flatMap((id) => {
      const child = this.#children.child(member, id);
      return child === undefined ? [] : { id, ...child };
    });
    const listed = ({ id, parent }: (typeof wanted)[number]): Hint[] =>
      this.#lists.get(parent)?.hints({ ids: [id] }) ?? [];
    const unlisted = wanted.filter((child) => {
      const seq = child.reply ?? child.notice;
      return child.parent.isInherited || (seq !== undefined && !listed(child).some((hint) => hint.seq === seq));
    });
    const extended = await this.list(new Set(unlisted.map(({ parent }) => parent)));
    return extended === 'listed' ? wanted.flatMap(listed) : extended;
  }

  /** Reads the outcomes at these positions. Outcomes that were removed in the meantime are left out. */
  async read(member: Member, hints: readonly Hint[]): Promise<KeptOutcome[]> {
    const outcomes: KeptOutcome[] = [];
    await readAt(
      hints.map(({ at }) => at),
      async (range) => {
        const page = answered(await this.#kept.outcomes({ member, ...range }));
        return { messages: new Map(page.items.map((outcome) => [outcome.at, outcome])), upTo: page.upTo };
      },
      (outcome) => outcomes.push(outcome),
    );
    return outcomes;
  }

  /**
   * As `list`, for any number of jobs: it passes over those that have had no post since it last indexed them.
   * @param isRouted Whether the writer has stored everything for the post with this sequence.
   */
  measure(parents: readonly ParentJob[], isRouted: (seq: number) => boolean): Promise<'listed' | 'unknown'> {
    return this.list(this.#unmeasured(parents, isRouted));
  }

  /** A job counts as measured once the caller asks for the next one. */
  *#unmeasured(parents: readonly ParentJob[], isRouted: (seq: number) => boolean): Generator<ParentJob> {
    for (const parent of parents) {
      const { lastPost } = parent;
      if (this.#measuredAt.get(parent) === lastPost) continue;
      const isStored = isRouted(lastPost);
      yield parent;
      if (isStored) this.#measuredAt.set(parent, lastPost);
    }
  }

  /** The total size of the job's outcomes, as far as they are indexed. */
  bytesOf(parent: ParentJob): number {
    return this.#lists.get(parent)?.bytes ?? 0;
  }

  /**
   * Indexes the outcomes that are stored for these jobs, and records each one's sequence in its `Child`. Returns `unknown` if
   * pages are left, so that the caller has to ask again.
   */
  async list(parents: Iterable<ParentJob>): Promise<'listed' | 'unknown'> {
    let pages = 0;
    for (const parent of parents) {
      const list = this.#lists.get(parent) ?? new PostList();
      this.#lists.set(parent, list);
      for (let more = true; more; ) {
        if (pages === PAGES_PER_REQUEST) return 'unknown';
        const { member, digest: job } = parent;
        const page = answered(await this.#kept.outcomes({ member, job, after: list.readTo, limit: PAGE }));
        if (page.items.length > 0) pages++;
        list.addPage(
          page.items.map((outcome) => this.#note(member, outcome)),
          page.upTo,
        );
        more = page.more;
      }
      parent.isInherited = false;
    }
    return 'listed';
  }

  #note(member: Member, { at, entry: { seq }, post }: KeptOutcome): Indexed {
    const message: Message = Object(readJson(post));
    const child = this.#children.child(member, message.replyTo);
    if (child !== undefined) child[isAnswer(message) ? 'reply' : 'notice'] ??= seq;
    return { at, seq, bytes: post.length, id: '', replyTo: message.replyTo };
  }
}

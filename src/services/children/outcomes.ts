/**
 * Finds the stored outcomes of child jobs. An outcome is a child's reply, or the notice that it ended without output. The
 * outcomes that belong to a parent job are indexed in memory only when one of them is first searched for.
 */
import { isAnswer } from '../../domain/client/job.ts';
import type { Member } from '../../domain/names.ts';
import type { KeptOutcome } from '../../domain/wire/kept.ts';
import { type Message, readJson } from '../../domain/wire/message.ts';
import { type Hint, type Indexed, PostList } from '../pending/post-list.ts';
import { readAt } from '../pending/read-at.ts';
import type { Kept, WriterPosition } from '../ports.ts';
import { answered } from '../silence.ts';
import { type ChildIndex, noteNotice, noteReply, type ParentJob } from './child-index.ts';

const PAGE = 256;
/**
 * For one request to the daemon, at most this many non-empty pages of outcomes are read. The next request continues from there.
 */
const PAGES_PER_REQUEST = 4;

export class KeptOutcomes {
  readonly #kept: Kept;
  readonly #children: ChildIndex;
  readonly #lists = new WeakMap<ParentJob, PostList>();
  /** For each parent job, the value that its `lastPost` had when `measure` last indexed all its outcomes. */
  readonly #measuredAt = new WeakMap<ParentJob, number>();

  constructor({ kept, children }: { kept: Kept; children: ChildIndex }) {
    this.#kept = kept;
    this.#children = children;
  }

  /**
   * Returns the positions in INBOX at which to look for the outcomes of the children with these ids. `unknown` means that the
   * outcomes are not all indexed yet, and that the caller should ask again.
   */
  async hints(member: Member, ids: readonly string[]): Promise<Hint[] | 'unknown'> {
    const wanted = ids.flatMap((id) => {
      const child = this.#children.child(member, id);
      return child === undefined ? [] : { id, ...child };
    });
    const listed = ({ id, parent }: (typeof wanted)[number]): Hint[] =>
      this.#lists.get(parent)?.hints({ ids: [id] }) ?? [];
    const unlisted = wanted.filter((child) => {
      const { parent, state } = child;
      if (parent.isInherited) return true;
      if (state.kind === 'open' || state.kind === 'closed') return false;
      const seq = state.kind === 'answered' ? state.reply : state.notice;
      return !listed(child).some((hint) => hint.seq === seq);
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
   * Indexes the stored outcomes of these parent jobs, as `list` does. It suits any number of jobs, because it skips those that
   * have had no new child or outcome since it last indexed them.
   */
  measure(parents: readonly ParentJob[], writer: WriterPosition): Promise<'listed' | 'unknown'> {
    return this.list(this.#unmeasured(parents, writer));
  }

  /**
   * Yields the parent jobs whose outcomes `measure` still has to index. A job is marked as done only when the loop over this
   * generator moves on to the next, so a job at which the loop stops early is yielded again next time.
   */
  *#unmeasured(parents: readonly ParentJob[], writer: WriterPosition): Generator<ParentJob> {
    for (const parent of parents) {
      const { lastPost } = parent;
      if (this.#measuredAt.get(parent) === lastPost) continue;
      const isStored = writer.isSettled(lastPost);
      yield parent;
      if (isStored) this.#measuredAt.set(parent, lastPost);
    }
  }

  /** The total size of those outcomes of the job's children that have been indexed so far. */
  bytesOf(parent: ParentJob): number {
    return this.#lists.get(parent)?.bytes ?? 0;
  }

  /**
   * Indexes the stored outcomes of these jobs' children, and records each outcome's sequence in its `Child`. Returns `unknown`
   * if it stops at `PAGES_PER_REQUEST`; the caller then has to ask again.
   */
  async list(parents: Iterable<ParentJob>): Promise<'listed' | 'unknown'> {
    let pages = 0;
    for (const parent of parents) {
      const list = this.#lists.getOrInsertComputed(parent, () => new PostList());
      for (let more = true; more;) {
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
    if (child && isAnswer(message)) noteReply(child, seq);
    else if (child) noteNotice(child, seq);
    return { at, seq, bytes: post.length, id: '', replyTo: message.replyTo };
  }
}

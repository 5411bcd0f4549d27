/** Finds the kept outcomes of children. Those of a job are listed only once one of them is searched for. */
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
/** A request reads so many pages that have outcomes. The next request goes on from there. */
const PAGES_PER_REQUEST = 4;

export class KeptOutcomes {
  readonly #kept: Kept;
  readonly #children: ChildIndex;
  readonly #lists = new WeakMap<ParentJob, PostList>();

  constructor({ kept, children }: { kept: Kept; children: ChildIndex }) {
    this.#kept = kept;
    this.#children = children;
  }

  /** Where the outcomes of the children with these ids may be. `unknown`: ask again. */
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

  /** Those that have gone meanwhile are left out. */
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

  /** Of the job's outcomes that are listed. */
  bytesOf(parent: ParentJob): number {
    return this.#lists.get(parent)?.bytes ?? 0;
  }

  /** Lists the outcomes that these jobs have by now, and notes each with its child. `unknown`: ask again. */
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

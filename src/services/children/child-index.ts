/**
 * The children of all jobs that have not been swept, in memory. A serving period reads their rows from INBOX before the writer
 * starts, and the writer adds each child that it routes. So it knows a reply's parent, although the reply does not name it.
 */
import { hash } from 'node:crypto';
import { type Member, memberKey, principalOf } from '../../domain/names.ts';
import { CHILDREN_MAX, type ChildBound, type ChildRow, type Unkept, unkeptText } from '../../domain/wire/kept.ts';
import { type JobKey, readChildId } from '../../domain/wire/link.ts';
import type { Journal, Kept, Posts, Silent } from '../ports.ts';

/** A job that has children. */
export interface ParentJob {
  readonly member: Member;
  readonly key: JobKey;
  /** Names the job in the subjects of INBOX. */
  readonly digest: string;
  readonly stems: string[];
  /** What it counts against the bounds: each of its children, also those that were replaced. */
  weight: number;
  /** The last post for which the writer of this period stores something under the job. */
  lastPost: number;
  /** An earlier period may have stored outcomes that no `Child` knows of. */
  isInherited: boolean;
  /** The sweep is removing its rows. An outcome that is stored now would outlast them, and no later period would find it. */
  hasEnded?: boolean;
  unkept?: Unkept;
}

/** The latest child with one stem. */
export interface Child extends Pick<ChildRow, 'seq' | 'to'> {
  readonly parent: ParentJob;
  readonly number: number;
  /** The sequences of the first reply and the first notice `no-reply` that the writer has routed, or that were found kept. */
  reply?: number;
  notice?: number;
}

interface Asker {
  readonly parents: Map<string, ParentJob>;
  /** By their stems. */
  readonly children: Map<string, Child>;
  weight: number;
}

const PAGE = 1_000;
/** Senders choose the channel in a link, so a long one counts as the children that its memory would hold. */
const CHANNEL_CHARS_PER_CHILD = 256;
/** The index goes so far beyond an agent's bound, for children that are asked anew and for rows that 0.9.0 has stored. */
const SLACK = CHILDREN_MAX.job;

const digestOf = ({ channel, seq, id }: JobKey): string =>
  hash('sha256', JSON.stringify([channel, seq, id]), 'hex').slice(0, 24);

export class ChildIndex {
  readonly #askers = new Map<string, Asker>();
  readonly #journal: Journal | undefined;
  /** Jobs up to this sequence may have children of which nothing is known. */
  #doubtfulTo = Number.POSITIVE_INFINITY;

  constructor(journal?: Journal) {
    this.#journal = journal;
  }

  async load({ kept, posts }: { kept: Kept; posts: Posts }): Promise<{ kind: 'read' } | Silent> {
    const frontier = await posts.frontier();
    if (frontier.kind === 'silent') return frontier;
    for (let [after, more] = [0, true]; more; ) {
      const page = await kept.children({ after, limit: PAGE });
      if (page.kind === 'silent') return page;
      for (const { member, row } of page.items) {
        const child = this.add(member, row);
        if (child === undefined) continue;
        child.parent.isInherited = true;
        if (child.parent.weight >= CHILDREN_MAX.job) child.parent.unkept = 'count';
        if (row.unkeptReply === undefined) continue;
        child.reply = row.unkeptReply;
        child.parent.unkept ??= 'room';
      }
      ({ upTo: after, more } = page);
    }
    this.#doubtfulTo = frontier.seq;
    return { kind: 'read' };
  }

  /** Whether the index has all children of the job. Those of a job from before this period may have no rows, as after 0.8.0. */
  isComplete(member: Member, key: JobKey): boolean {
    return key.seq > this.#doubtfulTo && this.parent(member, key)?.unkept !== 'count';
  }

  get parents(): ParentJob[][] {
    return [...this.#askers.values()].map(({ parents }) => [...parents.values()]);
  }

  has(member: Member): boolean {
    return this.#askers.has(memberKey(member));
  }

  parent(member: Member, key: JobKey): ParentJob | undefined {
    return this.#askers.get(memberKey(member))?.parents.get(digestOf(key));
  }

  /** The latest child of each stem, by that stem. */
  childrenOf({ member, stems }: ParentJob): [stem: string, Child][] {
    const children = this.#askers.get(memberKey(member))?.children;
    return stems.flatMap((stem): [string, Child][] => {
      const child = children?.get(stem);
      return child === undefined ? [] : [[stem, child]];
    });
  }

  /** The latest child with the stem of this id. */
  latest(member: Member, id: string | undefined): Child | undefined {
    return this.#askers.get(memberKey(member))?.children.get(readChildId(id)?.stem ?? '');
  }

  /** The child with this very id, unless it was replaced. */
  child(member: Member, id: string | undefined): Child | undefined {
    const child = this.latest(member, id);
    return child?.number === readChildId(id)?.number ? child : undefined;
  }

  /** The bound that another child of the job would pass. */
  boundOf(member: Member, key: JobKey): ChildBound | undefined {
    if ((this.parent(member, key)?.weight ?? 0) >= CHILDREN_MAX.job) return 'job';
    return (this.#askers.get(memberKey(member))?.weight ?? 0) >= CHILDREN_MAX.agent ? 'agent' : undefined;
  }

  /**
   * Whether another child of the job is beyond a bound, which is then noted with the job.
   * @param asOf A sequence of CHAT that the job is not above. A link may name any.
   */
  passesOver(member: Member, key: JobKey, asOf: number): boolean {
    const asker = this.#askers.get(memberKey(member));
    if (asker === undefined || this.boundOf(member, key) === undefined) return false;
    const hasPlace = asker.weight < CHILDREN_MAX.agent + SLACK;
    const parent = this.parent(member, key) ?? (hasPlace ? addParent(asker, member, key, 1) : undefined);
    if (parent === undefined) this.#doubtfulTo = Math.max(this.#doubtfulTo, asOf);
    else this.noteUnkept(parent, 'count');
    return true;
  }

  noteUnkept(parent: ParentJob, why: Unkept): void {
    if (parent.unkept === why || parent.unkept === 'count') return;
    parent.unkept = why;
    const { channel, seq } = parent.key;
    this.#journal?.tell('outcomes.unkept', {
      member: principalOf(parent.member),
      channel,
      seq,
      reason: unkeptText(why),
    });
  }

  /**
   * Adds a child, or notes that a known one is asked. The first post with an id counts.
   * @returns Undefined if the child was replaced, or its agent has far too many.
   */
  add(member: Member, { parent: key, id, seq, to }: ChildRow): Child | undefined {
    const { stem, number = 0 } = readChildId(id) ?? {};
    const known = this.latest(member, id);
    if (stem === undefined || number < (known?.number ?? 0)) return undefined;
    if (known?.number === number) return known.seq === undefined ? Object.assign(known, { seq, to }) : known;

    const asker = this.#askers.get(memberKey(member)) ?? { parents: new Map(), children: new Map(), weight: 0 };
    if (asker.weight >= CHILDREN_MAX.agent + SLACK) return undefined;
    this.#askers.set(memberKey(member), asker);
    const parent = known?.parent ?? this.parent(member, key) ?? addParent(asker, member, key);
    if (known === undefined) parent.stems.push(stem);
    parent.weight++;
    asker.weight++;
    const child = { parent, number, seq, to };
    asker.children.set(stem, child);
    return child;
  }

  forget({ member, digest, stems, weight }: ParentJob): void {
    const asker = this.#askers.get(memberKey(member));
    if (!asker?.parents.delete(digest)) return;
    for (const stem of stems) asker.children.delete(stem);
    asker.weight -= weight;
    if (asker.parents.size === 0) this.#askers.delete(memberKey(member));
  }
}

/** @param own What a job counts that has no child in the index. */
function addParent(asker: Asker, member: Member, { channel, seq, id }: JobKey, own = 0): ParentJob {
  const key = { channel, seq, id };
  const weight = own + Math.floor(channel.length / CHANNEL_CHARS_PER_CHILD);
  const parent = { member, key, digest: digestOf(key), stems: [], weight, lastPost: 0, isInherited: false };
  asker.parents.set(parent.digest, parent);
  asker.weight += weight;
  return parent;
}

/**
 * An in-memory index of child jobs, by their parent job. A parent stays here until `ChildSweep` finds that it has ended. Each
 * serving period loads the children's rows from INBOX before the writer starts, and the writer adds each child that it fans
 * out. With this index the writer can find the parent job that a reply belongs to, although the reply refers only to the
 * child.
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
  /** A hash of `key`, which identifies the job in the subjects of INBOX. */
  readonly digest: string;
  readonly stems: string[];
  /** How much the job counts against the limits on children (`CHILDREN_MAX`). Each child counts, also one that was replaced. */
  weight: number;
  /**
   * The sequence of the last post for which the writer has stored, or will store, a row or an outcome of this job. Only the
   * current serving period counts.
   */
  lastPost: number;
  /**
   * True if the job was loaded from the store and its outcomes were not read yet, so that `reply` and `notice` of its
   * children may be missing.
   */
  isInherited: boolean;
  /**
   * True once the sweep is removing the job's rows. No further outcome may be stored then: without those rows, nothing would
   * ever find and remove it.
   */
  hasEnded?: boolean;
  unkept?: Unkept;
}

/**
 * A child job. Its id consists of a stem and a `number`, which rises when the same question is asked anew. Only the child
 * with the highest number is indexed.
 */
export interface Child extends Pick<ChildRow, 'seq' | 'to'> {
  readonly parent: ParentJob;
  readonly number: number;
  /**
   * The sequences of the child's first reply and of its first notice `no-reply`, as the writer saw them or as they were read
   * from the store.
   */
  reply?: number;
  notice?: number;
}

interface Asker {
  readonly parents: Map<string, ParentJob>;
  /** The agent's children, by the stems of their ids. */
  readonly children: Map<string, Child>;
  weight: number;
}

const PAGE = 1_000;
/**
 * A parent job counts as one more child for each so many characters of its channel's name. Senders choose that name, so long
 * names could otherwise use memory beyond the limits.
 */
const CHANNEL_CHARS_PER_CHILD = 256;
/**
 * How far the index may exceed an agent's limit of children, to hold children that are asked anew and rows that 0.9.0 has
 * stored.
 */
const SLACK = CHILDREN_MAX.job;

const digestOf = ({ channel, seq, id }: JobKey): string =>
  hash('sha256', JSON.stringify([channel, seq, id]), 'hex').slice(0, 24);

export class ChildIndex {
  readonly #askers = new Map<string, Asker>();
  readonly #journal: Journal | undefined;
  /** Jobs up to this sequence of CHAT may have children that are missing from the index. */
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

  /**
   * Whether the index is sure to have all children of the job. A job from before this serving period may have children
   * without stored rows, for example because a daemon of 0.8.0 stored none.
   */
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

  /** The job's children, each with the stem of its id. Children that were replaced are left out. */
  childrenOf({ member, stems }: ParentJob): [stem: string, Child][] {
    const children = this.#askers.get(memberKey(member))?.children;
    return stems.flatMap((stem): [string, Child][] => {
      const child = children?.get(stem);
      return child === undefined ? [] : [[stem, child]];
    });
  }

  /** The child with this id, or the child that has replaced it: the latest one whose id has the same stem. */
  latest(member: Member, id: string | undefined): Child | undefined {
    return this.#askers.get(memberKey(member))?.children.get(readChildId(id)?.stem ?? '');
  }

  /** The child with exactly this id. Undefined if it was replaced by a child that was asked anew. */
  child(member: Member, id: string | undefined): Child | undefined {
    const child = this.latest(member, id);
    return child?.number === readChildId(id)?.number ? child : undefined;
  }

  /**
   * The limit that one more child of this job would exceed: that of the job or that of its agent. Undefined if there is room.
   */
  boundOf(member: Member, key: JobKey): ChildBound | undefined {
    if ((this.parent(member, key)?.weight ?? 0) >= CHILDREN_MAX.job) return 'job';
    return (this.#askers.get(memberKey(member))?.weight ?? 0) >= CHILDREN_MAX.agent ? 'agent' : undefined;
  }

  /**
   * Returns whether one more child of the job would exceed a limit. If so, it records that the job has children that are not
   * indexed.
   * @param asOf A sequence of CHAT at or after the job's own. It is used instead of `key.seq`, which a sender can set to
   *   anything.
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
   * Adds a child. If the child is known but had not been posted, this records its sequence and recipient. Later posts with
   * the same id change nothing.
   * @returns Undefined if the child was replaced by a later one, or if its agent is too far beyond its limit of children.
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

/** @param own The job's initial weight, so that a job without any indexed child also counts against the agent's limit. */
function addParent(asker: Asker, member: Member, { channel, seq, id }: JobKey, own = 0): ParentJob {
  const key = { channel, seq, id };
  const weight = own + Math.floor(channel.length / CHANNEL_CHARS_PER_CHILD);
  const parent = { member, key, digest: digestOf(key), stems: [], weight, lastPost: 0, isInherited: false };
  asker.parents.set(parent.digest, parent);
  asker.weight += weight;
  return parent;
}

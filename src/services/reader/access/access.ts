/**
 * Enforces that a member gets only the posts that it may read. For a member's pending and parked posts, and the stored
 * outcomes of its child jobs, `Access` answers two questions: may the post be *released* (given to the member), and
 * must it be taken back? While a row that decides this cannot be read, both answers are no, and the post waits. For the
 * history, `history-view.ts` answers the first question. Copies and answers are built only from values of the type
 * `Released` (`released.ts`).
 *
 * An `Access` is a snapshot of the member's grant and memberships. So read it after the posts are chosen, and do not
 * keep it. Each read goes to the broker, never to the writer's index. The adapter behind `Rows` does cache rows: if
 * many are read at once, it may ask the broker only for their bucket's version, and use the cached rows if that is
 * unchanged (`src/services/nats/streams/kept-lasts.ts`). A request for history first looks up which agent has the
 * caller's name now, and that agent's grant. That lookup is cached and validated in the same way.
 *
 * `test/integration/reader/access.test.ts` lists every way in which a post leaves the daemon. `npm run probe --
 * promises` plants a fault in each, to check that the tests notice.
 */
import type { Member } from '../../../domain/names.ts';
import { type Disposition, disposition, type MembershipState } from '../../../domain/reader/disposition.ts';
import { ANY_GENERATION, type Entry, isMention } from '../../../domain/wire/entry.ts';
import { type AclState, bars } from '../../../domain/wire/rows.ts';
import type { HeldCopy, HeldEntry, Rows } from '../../ports.ts';
import type { Released, ReleasedEntry } from './released.ts';

/** The fields of an entry that decide whether a member may read its post. */
type PostRef = Pick<Entry, 'channel' | 'seq' | 'generation'>;

export const postRefOf = ({ channel, postSeq, generation }: HeldCopy): PostRef => ({
  channel,
  seq: postSeq,
  generation,
});

const UNKNOWN: MembershipState = { kind: 'unknown' };

export class Access {
  readonly #acl: AclState;
  readonly #memberships: ReadonlyMap<string, MembershipState>;

  private constructor(acl: AclState, memberships: ReadonlyMap<string, MembershipState>) {
    this.#acl = acl;
    this.#memberships = memberships;
  }

  /** Reads the member's current grant, and its memberships in the channels of these posts. */
  static async read(rows: Rows, member: Member, posts: readonly PostRef[]): Promise<Access | 'silent'> {
    const channels = [...new Set(posts.filter((post) => !isMention(post)).map((post) => post.channel))];
    const [granted, ...joined] = await Promise.all([
      rows.acl({ member }),
      ...channels.map((channel) => rows.membership({ channel, member })),
    ]);
    if (granted.kind === 'silent') return 'silent';
    const memberships = new Map<string, MembershipState>();
    for (const [i, read] of joined.entries()) {
      if (read.kind === 'silent') return 'silent';
      memberships.set(channels[i] ?? '', read.kind === 'unreadable' ? UNKNOWN : read);
    }
    return new Access(granted.acl, memberships);
  }

  /**
   * Checks whether the member may read the stored post now. If so, it returns the post with the type `Released`, which
   * marks it as checked; otherwise it returns undefined. It also returns undefined for a message in INBOX that is not a
   * valid entry.
   */
  release<T extends { readonly entry: Entry | undefined }>(stored: T): Released<T & { entry: Entry }> | undefined {
    const entry = stored.entry && this.#withGeneration(stored.entry);
    if (entry === undefined || this.#verdict(entry) !== 'release') return undefined;
    return (entry === stored.entry ? stored : { ...stored, entry }) as Released<T & { entry: Entry }>;
  }

  /**
   * Checks whether a post may be copied again, to replace one of the member's existing `copies`. It returns the post if
   * so, and otherwise undefined.
   *
   * If one of `copies` is of this very post, the post has passed the check before. It then passes again, unless the
   * member has provably lost the right to read it. Any other post gets the full check of `release`. A matching entry
   * sequence alone is not trusted, because the broker may have lost an entry and reused its sequence for another post.
   */
  releaseAgain(stored: HeldEntry, copies: readonly HeldCopy[]): ReleasedEntry | undefined {
    const { seq, entry } = stored;
    const copy = copies.find(({ entrySeq }) => entrySeq === seq);
    if (entry === undefined || copy?.postSeq !== entry.seq || copy.channel !== entry.channel)
      return this.release(stored);
    const copied = { ...entry, generation: copy.generation };
    return this.mustTakeBack(copied) ? undefined : ({ ...stored, entry: copied } as ReleasedEntry);
  }

  /** Whether the member's grant or membership proves that the member may no longer read the post. */
  mustTakeBack(post: PostRef): boolean {
    const verdict = this.#verdict(this.#withGeneration(post));
    return verdict === 'refuse' || verdict === 'retired';
  }

  /** Whether the grant proves that the member may read no post of the channel. */
  bars(channel: string): boolean {
    return bars(this.#acl, channel);
  }

  /**
   * Whether the member has a grant. It has none if it is retired, or if its grant's row (the ACL row) is missing or
   * unreadable.
   */
  get hasGrant(): boolean {
    return this.#acl.kind === 'grant';
  }

  get isRetired(): boolean {
    return this.#acl.kind === 'retired';
  }

  /** The generation of each membership row that was read, by channel; 0 if the row is absent or unreadable. */
  get generations(): ReadonlyMap<string, number> {
    return new Map(
      [...this.#memberships].map(([channel, state]) => [channel, state.kind === 'row' ? state.row.generation : 0]),
    );
  }

  #verdict(post: PostRef): Disposition['kind'] {
    return disposition(post, this.#acl, this.#memberships.get(post.channel) ?? UNKNOWN).kind;
  }

  /**
   * Fills in the post's generation from the membership row, if it was unknown when the entry was stored. The generation
   * tells which of the member's joins of the channel the entry belongs to.
   */
  #withGeneration<T extends PostRef>(post: T): T {
    const state = post.generation === ANY_GENERATION ? this.#memberships.get(post.channel) : undefined;
    return state?.kind === 'row' ? { ...post, generation: state.row.generation } : post;
  }
}

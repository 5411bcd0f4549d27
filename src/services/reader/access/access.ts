/**
 * Nobody reads what they may not. `Access` answers two questions about a member's pending and parked posts and kept outcomes:
 * what may be released, and what must be taken back. While a row cannot be read, a post is neither, and waits.
 * `history-view.ts` answers the first question for the history.
 * Copies and answers are built only from what is `Released` (`released.ts`).
 *
 * An `Access` is as old as its rows, so read it after the posts are chosen, and do not keep it. Each read goes to the broker,
 * never to the writer's index. Rows are cached below the port: if many are read at once, the broker may be asked only for
 * their bucket's version, and the cached rows are used if that is unchanged (`src/services/nats/streams/kept-lasts.ts`).
 * A caller's lifecycle, whose grant opens the history, is cached and validated in the same way.
 *
 * `test/integration/reader/access.test.ts` has the table of all ways out, and `npm run probe -- promises` plants a fault in each.
 */
import type { Member } from '../../../domain/names.ts';
import { type Disposition, disposition, type MembershipState } from '../../../domain/reader/disposition.ts';
import { ANY_GENERATION, type Entry, isMention } from '../../../domain/wire/entry.ts';
import { type AclState, bars } from '../../../domain/wire/rows.ts';
import type { HeldCopy, HeldEntry, Rows } from '../../ports.ts';
import type { Released, ReleasedEntry } from './released.ts';

/** What the access to a post depends on. */
type PostRef = Pick<Entry, 'channel' | 'seq' | 'generation'>;

export const postRefOf = ({ channel, post, generation }: HeldCopy): PostRef => ({ channel, seq: post, generation });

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

  /** The stored post, if the member may read it now. A foreign message has no entry, and is never released. */
  release<T extends { readonly entry: Entry | undefined }>(stored: T): Released<T & { entry: Entry }> | undefined {
    const entry = stored.entry && this.#withGeneration(stored.entry);
    if (entry === undefined || this.#verdict(entry) !== 'release') return undefined;
    return (entry === stored.entry ? stored : { ...stored, entry }) as Released<T & { entry: Entry }>;
  }

  /**
   * The stored post, for a copy that is to replace one of these. A post that has a copy was released before, and stays so
   * until it must be taken back. Any other is judged anew: the sequence of a lost entry may have gone to another post.
   */
  releaseAgain(stored: HeldEntry, copies: readonly HeldCopy[]): ReleasedEntry | undefined {
    const { seq, entry } = stored;
    const copy = copies.find(({ entrySeq }) => entrySeq === seq);
    if (entry === undefined || copy?.post !== entry.seq || copy.channel !== entry.channel) return this.release(stored);
    const copied = { ...entry, generation: copy.generation };
    return this.mustTakeBack(copied) ? undefined : ({ ...stored, entry: copied } as ReleasedEntry);
  }

  /** Whether the rows prove that the member may no longer read the post. */
  mustTakeBack(post: PostRef): boolean {
    const verdict = this.#verdict(this.#withGeneration(post));
    return verdict === 'refuse' || verdict === 'retired';
  }

  /** Whether the grant proves that the member may read no post of the channel. */
  bars(channel: string): boolean {
    return bars(this.#acl, channel);
  }

  /** False if the member is retired, or its ACL row is missing or unreadable. */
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

  /** Fills in the generation, the number of the join that a post belongs to, if that was unknown when it was stored. */
  #withGeneration<T extends PostRef>(post: T): T {
    const state = post.generation === ANY_GENERATION ? this.#memberships.get(post.channel) : undefined;
    return state?.kind === 'row' ? { ...post, generation: state.row.generation } : post;
  }
}

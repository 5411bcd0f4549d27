/** What a bridge needs of the local space: its pending entries, and its delivery daemon. */
import type { Member } from '../names.ts';
import type { Grant } from '../wire/rows.ts';
import type { BridgedPost } from './bridge.ts';

export interface Unanswered {
  readonly kind: 'silent';
  readonly why: string;
}

/** Where a principal's entries go now: the lifecycle that reads, what it may read, and the state of INBOX. */
export interface Destination {
  readonly kind: 'living';
  readonly member: Member;
  readonly grant: Grant;
  /** When INBOX was created. */
  readonly life: string;
  readonly lastSeq: number;
  /** Counts the connections to the broker, which may have lost data between two of them. */
  readonly connection: number;
}

/** `seq`: the number of its delivery. */
export interface HostedPost extends BridgedPost {
  readonly msgId: string;
  readonly seq: number;
  /** How many of the member's entries for this message were withdrawn. The next one is no repeat of those. */
  readonly withdrawn?: number;
}

export interface FoundEntry extends Pick<HostedPost, 'channel' | 'seq'> {
  readonly entrySeq: number;
}

/** A message in INBOX that outlasts the entries before it, unless they are lost. `agentId`: whose entries. */
export interface Witness {
  readonly agentId: string;
  readonly id: string;
}

/** `entrySeqs`: of the first posts, at least one. `unfit`: the first post can never be stored. */
export type StoreAnswer =
  { kind: 'stored'; entrySeqs: readonly number[] } | { kind: 'unfit'; why: string } | Unanswered;
export type LivingAnswer = Destination | { kind: 'nobody' } | Unanswered;
export type ListAnswer = { kind: 'read'; entries: ReadonlyMap<string, FoundEntry> } | Unanswered;
export type GoneAnswer = { kind: 'read'; entrySeqs: readonly number[] } | Unanswered;
export type LostAnswer = { kind: 'read'; ids: ReadonlySet<string> } | Unanswered;
export type DoneAnswer = { kind: 'done' } | Unanswered;

export interface HostedInbox {
  /** Stores entries in order, then the witness. A repeat within the deduplication window gets the first one's sequence. */
  store(of: { member: Member; grant: Grant; posts: readonly HostedPost[]; witness: Witness }): Promise<StoreAnswer>;
  /** The given lifecycle while its grant lives, or else the one that followed it. */
  living(of: { member: Member }): Promise<LivingAnswer>;
  /** The member's readable entries of hosted messages, by message id. */
  list(of: { member: Member }): Promise<ListAnswer>;
  /** Those of the member's entries that are gone. It looks no further than to the first `depth` that are not. */
  gone(of: { member: Member; entrySeqs: readonly number[]; depth: number }): Promise<GoneAnswer>;
  /** Only on the given connection: what was seen on an earlier one may be lost. */
  storeWitness(of: { witness: Witness; connection: number }): Promise<DoneAnswer>;
  /**
   * Searches INBOX after the sequence `after` for the witnesses with these ids. Returns the ids that it did not find.
   */
  lostWitnesses(of: { agentId: string; ids: ReadonlySet<string>; after: number }): Promise<LostAnswer>;
  removeWitnesses(of: { agentId: string; upTo: number }): Promise<DoneAnswer>;
}

export interface HostedDaemon {
  /** Has it hand off the member's new entries. Otherwise that can take two minutes. */
  handOff(member: Member): Promise<DoneAnswer>;
  /** Has it remove entries, and their copies. */
  withdraw(member: Member, entries: readonly FoundEntry[]): Promise<DoneAnswer>;
}

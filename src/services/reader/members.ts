/**
 * The states of all members, and the queues in which they wait for a step, a removal or a lane. This is where the reader
 * hears what the writer has stored and what members have confirmed.
 *
 * A state is kept while nothing happens: without it, every post to an absent member would read all that is pending for it.
 */
import type { Numbers } from '../../domain/daemon/numbers.ts';
import type { MemberPhase } from '../../domain/inspector/overview.ts';
import type { HeldEntry, Stoppable } from '../ports.ts';
import { Broadcast } from './broadcast.ts';
import type { HowSettled } from './copy-window.ts';
import { type MemberPorts, MemberState } from './member-state.ts';
import { Newcomers } from './newcomers.ts';
import type { ReaderDemand } from './reader-demand.ts';
import type { Scan } from './scan.ts';

/** What all states together may hold. A post counts once for each member that keeps it. */
export interface Usage {
  /** About 110 bytes each. */
  copies: number;
  /** Upcoming entries, about 8 bytes each without their posts. */
  entries: number;
  /** Of posts. */
  bytes: number;
}
const MOST: Usage = { copies: 500_000, entries: 1_000_000, bytes: 32 * 1024 * 1024 };

/** All that the writer tells the reader. */
export interface Stored {
  /** No entry of their members lies below these that the reader was not told of. */
  readonly entries?: readonly { readonly key: string; readonly held: HeldEntry }[];
  /** These members got entries, at unknown sequences. */
  readonly unlisted?: Iterable<string>;
  /** A write for these members has failed, perhaps only in part. It will be repeated. */
  readonly uncertain?: Iterable<string>;
  /** Somebody else has written to INBOX below this sequence. */
  readonly gapBelow?: number | undefined;
}

export interface MembersPorts extends Omit<MemberPorts, 'changed' | 'broadcast'> {
  readonly numbers: MemberPorts['numbers'] & Pick<Numbers, 'restingLimit'>;
  readonly demand: Pick<ReaderDemand, 'allows' | 'confirmed'>;
  readonly scan: Pick<Scan, 'noteSettled' | 'noteAssigned'>;
  readonly most?: Partial<Usage>;
}

/** Members that wait for something. Its listener is told once, after the present work, until it calls `take`. */
class Queue {
  readonly members: Set<MemberState> = new Set();
  #listener: (() => void) | undefined;
  #isAnnounced = false;

  listen(listener: () => void): Stoppable {
    this.#listener = listener;
    this.#isAnnounced = false;
    if (this.members.size > 0) this.announce();
    return {
      stop: async () => {
        this.#listener = undefined;
      },
    };
  }

  announce(): void {
    if (!this.#isAnnounced) queueMicrotask(() => this.#listener?.());
    this.#isAnnounced = true;
  }

  take(): Set<MemberState> {
    this.#isAnnounced = false;
    return this.members;
  }
}

export class Members {
  readonly forStep: Queue = new Queue();
  readonly forRemoval: Queue = new Queue();
  readonly forLane: Queue = new Queue();
  readonly newcomers: Newcomers = new Newcomers();
  /** Hears every fact of every member. The tests compare them with the member's chart. */
  watch: MemberPorts['changed'] | undefined;
  readonly #ports: MembersPorts & MemberPorts;
  readonly #most: Usage;
  readonly #broadcast = new Broadcast();
  readonly #states = new Map<string, Usage & { readonly state: MemberState }>();
  readonly #usage: Usage = { copies: 0, entries: 0, bytes: 0 };
  /** The latest members that came to rest while there were too many copies to remember. */
  readonly #surplus = new Set<string>();
  readonly #waitingForRoom: (() => void)[] = [];

  constructor(ports: MembersPorts) {
    const changed: MemberPorts['changed'] = (state, before, cause) => {
      this.watch?.(state, before, cause);
      this.#changed(state, before);
    };
    this.#ports = { ...ports, changed, broadcast: this.#broadcast };
    this.#most = { ...MOST, ...ports.most };
  }

  /** To tell it a fact. A new state is kept only if that gives it something to do. */
  of(key: string): MemberState {
    return this.find(key) ?? new MemberState(key, this.#ports);
  }

  find(key: string): MemberState | undefined {
    return this.#states.get(key)?.state;
  }

  known(key: string): MemberState | undefined {
    const state = this.find(key);
    return state?.isKnown ? state : undefined;
  }

  stored({ entries = [], unlisted = [], uncertain = [], gapBelow }: Stored): void {
    const [usage, most] = [this.#usage, this.#most];
    if (gapBelow !== undefined) {
      for (const { state } of this.#states.values()) state.listInvalid();
      this.#ports.scan.noteAssigned(gapBelow);
    }
    this.#broadcast.stored(new Set(entries.map(({ key }) => key)), this.#ports.clock.now().monotonicMs);
    let isShort = false;
    for (const { key, held } of entries) {
      const isRoomy = usage.bytes + held.post.length <= most.bytes;
      isShort ||= !isRoomy;
      const state = this.of(key);
      if (state.phase === 'unknown') this.newcomers.add(state);
      state.entryStored(held, usage.entries >= most.entries ? 'nothing' : isRoomy ? 'post' : 'sequence');
    }
    if (isShort) for (const { state } of this.#states.values()) state.memoryShort();
    for (const key of uncertain) this.find(key)?.listInvalid();
    for (const key of unlisted) this.of(key).entriesUnlisted();
  }

  /** Returns whether the copy was known. */
  settled({ key, copySeq, how }: { key: string; copySeq: number; how: HowSettled }): boolean {
    if (how === 'confirmed') this.#ports.demand.confirmed(key);
    this.#broadcast.confirmed(key, this.#ports.clock.now().monotonicMs);
    this.#ports.scan.noteSettled(key, copySeq, how);
    return this.of(key).copySettled(copySeq, how);
  }

  /** Whether the member's next copy is not handed off yet, or the broker is busy with the copies of a broadcast. */
  isDelivering(key: string): boolean {
    const state = this.known(key);
    const isHandedOff = state !== undefined && state.copies.size > 0 && state.phase !== 'step';
    return !isHandedOff || this.#broadcast.isArriving(this.#ports.clock.now().monotonicMs);
  }

  takeForLanes(): string[] {
    const queued = this.forLane.take();
    const keys = [...queued].map(({ key }) => key);
    queued.clear();
    return keys;
  }

  /** Resolves once a further page may be loaded: pages must not pile up before slow steps. */
  async roomForPage(): Promise<void> {
    if (!this.#hasRoom) await new Promise<void>((wake) => this.#waitingForRoom.push(wake));
  }

  get #hasRoom(): boolean {
    return this.#usage.bytes <= this.#most.bytes || this.forStep.members.size === 0;
  }

  #changed(state: MemberState, before: MemberPhase): void {
    const { phase, removal } = state;
    this.#count(state, phase !== 'unknown');
    if (phase !== before) {
      this.forStep.members.delete(state);
      const queue = phase === 'due' ? this.forStep : phase === 'queued' ? this.forLane : undefined;
      queue?.members.add(state);
      queue?.announce();
    }
    const { members: collecting } = this.forRemoval;
    if (removal === 'due' || (removal === 'later' && collecting.size === 0)) this.forRemoval.announce();
    if (removal === 'none') collecting.delete(state);
    else collecting.add(state);
    if (this.#usage.copies > this.#most.copies && isAtRest(state)) this.#addSurplus(state.key);
    if (this.#waitingForRoom.length > 0 && this.#hasRoom) for (const wake of this.#waitingForRoom.splice(0)) wake();
  }

  /** Forgetting the newest, and not the oldest, keeps most states although all members get each post in turn. */
  #addSurplus(key: string): void {
    this.#surplus.delete(key);
    const [oldest = key] = this.#surplus.add(key);
    if (this.#surplus.size <= this.#ports.numbers.restingLimit) return;
    this.#surplus.delete(oldest);
    const state = this.find(oldest);
    if (state !== undefined && isAtRest(state)) state.drop();
  }

  #count(state: MemberState, isKept: boolean): void {
    const { key, copies, upcoming } = state;
    const before = this.#states.get(key);
    const now = { state, copies: Math.max(1, copies.size), entries: upcoming.size, bytes: upcoming.bytes };
    this.#usage.copies += (isKept ? now.copies : 0) - (before?.copies ?? 0);
    this.#usage.entries += (isKept ? now.entries : 0) - (before?.entries ?? 0);
    this.#usage.bytes += (isKept ? now.bytes : 0) - (before?.bytes ?? 0);
    if (isKept) this.#states.set(key, now);
    else this.#states.delete(key);
  }
}

/** Nothing is lost if its state is forgotten: only a post or a confirmation gives it work, and either recovers it. */
const isAtRest = ({ phase, settled }: MemberState): boolean =>
  (phase === 'idle' || phase === 'held') && settled.count === 0;

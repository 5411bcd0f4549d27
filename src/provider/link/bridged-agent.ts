/** One hosted agent in a bridge: its deliveries, and the round that moves them on. G1 to G7 are those of `bridge.ts`. */
import { type Member, memberKey, principalOf } from '../../domain/names.ts';
import { bridgedChannel, bridgedPost, bridgeVerdict } from '../../domain/provider/bridge.ts';
import type { Destination, HostedPost } from '../../domain/provider/hosted-inbox.ts';
import { mayRead } from '../../domain/wire/rows.ts';
import type { RoundFact } from '../../machines/provider/bridge-rounds.machine.ts';
import { answered, type BridgeServices } from './bridge-services.ts';
import { KeptMarks } from './kept-marks.ts';
import { LookTimes } from './look-times.ts';
import { MarkedEntries } from './marked-entries.ts';
import type { Delivery } from './ports.ts';

/** A round stores at most so many posts, and none after the one that reaches so many bytes. */
const BATCH = { posts: 128, bytes: 256 * 1024 };

const inOrder = (deliveries: ReadonlyMap<string, Delivery>): Delivery[] =>
  [...deliveries.values()].sort((one, other) => one.seq - other.seq);

export class BridgedAgent {
  readonly agentId: string;
  readonly name: string;
  /** All hosted agents of the member, this one included. */
  readonly #hostedNames: readonly string[];
  readonly #services: BridgeServices;
  readonly #marks: KeptMarks;
  readonly #entries: MarkedEntries;
  readonly #looks: LookTimes;
  /** By message id: deliveries that may still need an entry, and those that wait for theirs to be settled. */
  readonly #due = new Map<string, Delivery>();
  readonly #waiting = new Map<string, Delivery>();
  #member: Member;
  /** The server's cursor, until the entries up to it are withdrawn. */
  #cursor: number | undefined;
  #onWork: (() => void) | undefined;

  constructor(of: { agentId: string; name: string; member: Member; hostedNames: string[] }, services: BridgeServices) {
    this.agentId = of.agentId;
    this.name = of.name;
    this.#hostedNames = of.hostedNames;
    this.#member = of.member;
    this.#services = services;
    this.#marks = new KeptMarks(of.agentId, services.marks);
    this.#entries = new MarkedEntries({ ...of, marks: this.#marks }, services);
    this.#looks = new LookTimes(services.pollMs);
  }

  take(delivery: Delivery): void {
    this.#waiting.delete(delivery.msgId);
    this.#due.set(delivery.msgId, delivery);
    this.#onWork?.();
  }

  certified(cursor: number): void {
    this.#cursor = cursor;
    this.#onWork?.();
  }

  get owed(): number {
    return this.#waiting.size;
  }

  /** Resolves once there is a delivery or a cursor to deal with. Only the last caller is told. */
  workDue(): Promise<void> {
    return new Promise((resolve) => {
      this.#onWork = resolve;
      if (this.#due.size > 0 || this.#cursor !== undefined) resolve();
    });
  }

  /** @throws whatever holds the agent up. The next round goes on from there (G3). */
  async round(): Promise<RoundFact> {
    this.#dropEnded();
    const gone = await this.#look();
    // Only what is read after the look can tell why an entry is gone.
    const to = await this.#destination();
    await this.#entries.judge(gone, to);
    if (gone.length > 0) this.#looks.hurry();
    let hasKeptUp: boolean;
    try {
      hasKeptUp = await this.#store(await this.#unstored(to), to);
    } finally {
      this.#marks.keep();
      this.#confirm();
      await this.#entries.followUp(to);
    }
    if (hasKeptUp && this.#due.size > 0 && this.#due.size < BATCH.posts) return { type: 'round.outrun' };
    return { type: 'round.ended', lookInMs: this.#waiting.size > 0 ? this.#looks.waitMs : null };
  }

  /** Those of a connection that has ended are sent again, and those up to the cursor were skipped. */
  #dropEnded(): void {
    for (const deliveries of [this.#due, this.#waiting]) {
      for (const [msgId, { ended, seq }] of deliveries)
        if (ended.aborted || seq <= (this.#cursor ?? 0)) deliveries.delete(msgId);
    }
  }

  /** The waiting deliveries whose entries are gone, if it is time to ask. */
  async #look(): Promise<readonly Delivery[]> {
    if (this.#waiting.size === 0 || this.#looks.waitMs > 0) return [];
    const waiting = inOrder(this.#waiting);
    const entryOf = ({ msgId }: Delivery): number | undefined => this.#marks.held.get(msgId)?.entrySeq;
    const entrySeqs = waiting.flatMap((delivery) => entryOf(delivery) ?? []);
    const read = await this.#services.inbox.gone({ member: this.#member, entrySeqs, depth: this.#looks.begin() });
    const gone = new Set<number | undefined>(answered(read).entrySeqs);
    return waiting.filter((delivery) => gone.has(entryOf(delivery)));
  }

  async #destination(): Promise<Destination> {
    const { inbox, journal } = this.#services;
    const to = answered(await inbox.living({ member: this.#member }));
    if (to.kind === 'nobody') throw new Error(`${principalOf(this.#member)} has no lifecycle that reads`);
    const [before, member] = [memberKey(this.#member), memberKey(to.member)];
    if (member !== before) journal.tell('link.bridge-follows', { agent: this.name, member, before });
    this.#member = to.member;
    return to;
  }

  /** The deliveries that need an entry, in order. The others wait from now on. */
  async #unstored(to: Destination): Promise<Delivery[]> {
    // G7: a withdrawal has to end first, or it could remove an entry that has been adopted under a new number.
    while (this.#cursor !== undefined) {
      const cursor = this.#cursor;
      this.#dropEnded();
      await this.#entries.withdraw(cursor, to);
      // After a crash, an old mark would have the entry withdrawn that is stored under the new number.
      this.#marks.keep();
      if (this.#cursor === cursor) this.#cursor = undefined;
    }
    for (const delivery of this.#waiting.values()) if (!this.#isMarked(delivery)) this.take(delivery);
    this.#dropEnded();
    this.#releaseForgotten();
    const due = inOrder(this.#due);
    await this.#entries.adopt(due, to);
    for (const delivery of due.filter((each) => this.#isMarked(each))) {
      if (this.#marks.isSettled(delivery.msgId)) this.#services.tally.add('bridge.settled-before');
      this.#letWait(delivery);
    }
    return due.filter((delivery) => !this.#isMarked(delivery));
  }

  #isMarked({ msgId }: Delivery): boolean {
    return this.#marks.held.has(msgId) || this.#marks.isSettled(msgId);
  }

  /** If a restored server has given a mark's number to another message, its cursor says nothing about that mark (G7). */
  #releaseForgotten(): void {
    const numbers = new Set([...this.#due.values()].map(({ seq }) => seq));
    for (const [msgId, seq] of this.#marks.numbers)
      if (numbers.has(seq) && !this.#due.has(msgId) && !this.#waiting.has(msgId)) this.#marks.set(msgId, 'released');
  }

  /** Stores the first deliveries, or skips the first one (G4, G5). Returns whether there were some, and all are stored. */
  async #store(due: readonly Delivery[], to: Destination): Promise<boolean> {
    const { node } = this.#services;
    const [first] = due;
    if (first === undefined) return false;
    const channel = bridgedChannel(first.payload, node);
    const verdict = bridgeVerdict(to.grant, channel, node);
    const forbidden = { kind: 'unfit', why: `${principalOf(to.member)} may not read ${channel}` } as const;
    if (verdict === 'wait') {
      const mend = `cotal agent grant ${principalOf(to.member)} --add-read ${channel} --space ${this.#services.space}`;
      throw new Error(`${forbidden.why} (to allow it, run "${mend}")`);
    }
    const outcome = verdict === 'drop' ? forbidden : answered(await this.#entries.store(this.#batchOf(due, to), to));
    if (outcome.kind === 'unfit') {
      await this.#skip(first, outcome.why);
      return false;
    }
    for (const delivery of due.slice(0, outcome.entrySeqs.length)) this.#letWait(delivery);
    return outcome.entrySeqs.length === due.length;
  }

  #batchOf(due: readonly Delivery[], { grant, member }: Destination): HostedPost[] {
    const { space, node } = this.#services;
    const recipient = { hosted: this.#hostedNames, local: member.actor };
    const posts: HostedPost[] = [];
    let bytes = 0;
    for (const arrived of due.slice(0, BATCH.posts)) {
      const { channel, post } = bridgedPost({ arrived, space, node, at: Date.now(), recipient });
      if (!mayRead(grant, channel)) break;
      posts.push({ channel, post, msgId: arrived.msgId, seq: arrived.seq });
      bytes += post.length;
      if (bytes >= BATCH.bytes) break;
    }
    return posts;
  }

  async #skip(delivery: Delivery, reason: string): Promise<void> {
    const { journal, tally } = this.#services;
    const { agent, agentId, seq, msgId, ended } = delivery;
    if (ended.aborted) return;
    const skip = await delivery.skip(reason);
    if (skip.kind === 'unavailable')
      throw new Error(`${reason}, and the server does not record the skip (${skip.code})`);
    tally.add('bridge.unfit');
    const why = skip.kind === 'recorded' ? reason : `${reason}; the server keeps no record (${skip.code})`;
    journal.tell('link.bridge-unfit', { agent, agentId, seq, why });
    this.#marks.set(msgId, 'settled');
    this.#letWait(delivery);
  }

  /** The last one first, so that one acknowledgement covers them all. */
  #confirm(): void {
    for (const delivery of inOrder(this.#waiting).reverse()) {
      if (!this.#marks.isSettled(delivery.msgId)) continue;
      this.#waiting.delete(delivery.msgId);
      delivery.confirm();
    }
  }

  /** One that was repeated during the round stays due: it may have a new number. */
  #letWait(delivery: Delivery): void {
    const { msgId } = delivery;
    if (this.#due.get(msgId) !== delivery) return;
    this.#due.delete(msgId);
    this.#looks.hurry({ isFirst: this.#waiting.size === 0 });
    this.#waiting.set(msgId, delivery);
  }
}

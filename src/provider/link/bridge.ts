/**
 * The bridge: turns deliveries for a hosted agent into pending entries of the member that the agent is mapped to. A
 * delivery is acknowledged upstream once its entry is settled.
 *
 *   G1  Nothing is acknowledged before the member has confirmed it, that is, before its entry is gone. If the entry is
 *       gone because the member's lifecycle was retired, the delivery goes to the next lifecycle instead. If the member
 *       may no longer read it, it is placed again (G4, G5).
 *   G2  What is known of an entry (where it is stored, that it is settled) is written to disk before it is acted upon.
 *       So a delivery that is repeated after a crash finds its entry, and if the entry is settled, the delivery counts
 *       as confirmed.
 *   G3  If the space does not answer or the disk cannot be written, the bridge tries again. Nothing is acknowledged
 *       meanwhile, and nothing is lost.
 *   G4  A delivery that can never become an entry, or that the member may not read although it may read others of this
 *       node, is skipped: the server records that, and only then it is acknowledged. Otherwise it would block everything
 *       behind it. Of a server that keeps no such record, only the log tells.
 *   G5  While the member may read nothing of this node, its deliveries wait.
 */

import { messageOf } from '../../domain/errors/catalogue.ts';
import { type Member, memberKey, principalOf, readMember } from '../../domain/names.ts';
import { bridgedChannel, bridgedPost, bridgeVerdict } from '../../domain/provider/bridge.ts';
import { type Grant, mayRead } from '../../domain/wire/rows.ts';
import type { Journal } from '../../services/ports.ts';
import type { Tally } from '../../services/tally.ts';
import { BridgedAgent, type MarkStore, type Waiting } from './bridged-agent.ts';
import type { Deliveries, Delivery } from './ports.ts';

/** The lifecycle that reads for a member's principal, and what it may read. */
interface Reader {
  readonly member: Member;
  readonly grant: Grant;
}

/** The space's pending entries, as the bridge uses them. */
export interface HostedInbox {
  /** Stores an entry. A repeat within the store's deduplication window returns the first one's sequence. */
  store(of: {
    member: Member;
    grant: Grant;
    channel: string;
    msgId: string;
    seq: number;
    post: Uint8Array;
  }): Promise<{ kind: 'stored'; entrySeq: number } | { kind: 'unfit'; why: string } | { kind: 'silent'; why: string }>;
  /**
   * Finds out which lifecycle reads for the member's principal now: the given one while its grant lives, or else the
   * one that followed it.
   */
  living(of: {
    member: Member;
  }): Promise<({ kind: 'living' } & Reader) | { kind: 'nobody' } | { kind: 'silent'; why: string }>;
  /** Returns those of the entries that are gone. */
  gone(of: {
    entrySeqs: readonly number[];
  }): Promise<{ kind: 'read'; entrySeqs: readonly number[] } | { kind: 'silent'; why: string }>;
}

export interface BridgeOptions {
  readonly inbox: HostedInbox;
  /** Hosted name → member, as of the start. The member's lifecycle may change later. */
  readonly members: ReadonlyMap<string, Member>;
  readonly space: string;
  readonly node: string;
  readonly marks: MarkStore;
  readonly journal: Journal;
  readonly tally: Tally;
  /** Has the delivery daemon hand off the new entries of these principals. Otherwise that can take two minutes. */
  readonly handOff: (principals: readonly string[]) => void;
  /** How often waiting entries are checked, and how long to wait before trying again, in milliseconds. */
  readonly pollMs: number;
}

export class Bridge implements Deliveries {
  readonly #options: BridgeOptions;
  readonly #members: Map<string, Member>;
  readonly #agents = new Map<string, BridgedAgent>();
  /** Principals with new entries that the daemon was not told about yet. */
  readonly #unreported = new Set<string>();
  readonly #stopped = new AbortController();
  #looking: Promise<void> = Promise.resolve();
  #timer: NodeJS.Timeout | undefined;

  constructor(options: BridgeOptions) {
    this.#options = options;
    this.#members = new Map(options.members);
  }

  take(delivery: Delivery): void {
    if (!this.#members.has(delivery.agent)) return;
    const agent = this.#agentOf(delivery);
    this.#storeLater(agent, delivery);
  }

  /** Number of entries that are not settled yet, over all agents. */
  get owed(): number {
    return [...this.#agents.values()].reduce((sum, agent) => sum + agent.waiting.size, 0);
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    clearTimeout(this.#timer);
    for (const { waiting } of this.#agents.values()) waiting.clear();
    await Promise.all([this.#looking, ...[...this.#agents.values()].map(({ turn }) => turn)]);
  }

  #agentOf({ agentId, agent: name }: Delivery): BridgedAgent {
    const known = this.#agents.get(agentId);
    if (known !== undefined) return known;
    const made = new BridgedAgent({ agentId, name, store: this.#options.marks });
    this.#agents.set(agentId, made);
    return made;
  }

  #storeLater(agent: BridgedAgent, delivery: Delivery): void {
    agent.due.set(delivery.msgId, delivery);
    agent.turn = agent.turn.then(() => this.#storeNext(agent));
  }

  /** Stores the first delivery that is due, however long that takes. Only later ones of the same agent wait for it. */
  async #storeNext(agent: BridgedAgent): Promise<void> {
    for (;;) {
      const delivery = agent.next();
      if (delivery === undefined || this.#stopped.signal.aborted) return;
      try {
        if (await this.#store(agent, delivery)) {
          if (agent.due.get(delivery.msgId) === delivery) agent.due.delete(delivery.msgId);
          agent.heldUp = undefined;
          return;
        }
      } catch (error) {
        this.#tellHeldUp(agent, error);
      }
      await pause(this.#options.pollMs, AbortSignal.any([delivery.ended, this.#stopped.signal]));
    }
  }

  /**
   * Stores one delivery in the space, unless it was stored or settled before. Returns false if it must be tried again.
   */
  async #store(agent: BridgedAgent, delivery: Delivery): Promise<boolean> {
    const { inbox, space, node, journal, tally } = this.#options;
    const { agentId, seq, msgId, payload } = delivery;
    if (agent.isSettled(msgId)) {
      agent.keep();
      tally.add('bridge.settled-before');
      delivery.confirm();
      return true;
    }
    if (agent.entryOf(msgId) === undefined) {
      const reader = await this.#reader(agent, delivery);
      if (reader === undefined) return false;
      const { member, grant } = reader;
      const { channel, post } = bridgedPost({ arrived: { msgId, payload }, space, node, at: Date.now() });
      const forbidden = `${member.owner}.${member.actor} may not read ${channel}`;
      const verdict = bridgeVerdict(grant, channel, node);
      if (verdict === 'wait') {
        this.#tellHeldUp(agent, forbidden);
        return false;
      }
      const stored =
        verdict === 'store'
          ? await inbox.store({ member, grant, channel, msgId, seq, post })
          : ({ kind: 'unfit', why: forbidden } as const);
      if (delivery.ended.aborted && stored.kind !== 'stored') return true;
      if (stored.kind === 'unfit') {
        const skip = await delivery.skip(stored.why);
        if (skip.kind === 'unavailable') {
          this.#tellHeldUp(agent, `${stored.why}, and the server does not record the skip (${skip.code})`);
          return false;
        }
        tally.add('bridge.unfit');
        const why = skip.kind === 'recorded' ? stored.why : `${stored.why}; the server keeps no record (${skip.code})`;
        journal.tell('link.bridge-unfit', { agent: delivery.agent, agentId, seq, why });
        agent.settle([msgId]);
        agent.keep();
        delivery.confirm();
        return true;
      }
      if (stored.kind === 'silent') {
        tally.add('bridge.silent');
        journal.tell('link.bridge-waiting', { agentId, seq, why: stored.why });
        return false;
      }
      agent.hold(msgId, { entrySeq: stored.entrySeq, member: memberKey(member) });
      tally.add('bridge.stored');
    }
    agent.keep();
    agent.waiting.set(msgId, delivery);
    const member = this.#members.get(delivery.agent);
    if (member !== undefined) this.#unreported.add(principalOf(member));
    this.#lookLater();
    return true;
  }

  /** Looks up the member's current lifecycle before each entry, because nobody reads the entries of a retired one. */
  async #reader(agent: BridgedAgent, { agent: name, seq }: Delivery): Promise<Reader | undefined> {
    const { inbox, journal } = this.#options;
    const { agentId } = agent;
    const known = this.#members.get(name);
    if (known === undefined) return undefined;
    const now = await inbox.living({ member: known });
    if (now.kind === 'silent') journal.tell('link.bridge-waiting', { agentId, seq, why: now.why });
    if (now.kind === 'nobody') this.#tellHeldUp(agent, `${known.owner}.${known.actor} has no lifecycle that reads`);
    if (now.kind !== 'living') return undefined;
    if (now.member.uid !== known.uid) {
      journal.tell('link.bridge-follows', { agent: name, member: memberKey(now.member), before: memberKey(known) });
      this.#members.set(name, now.member);
    }
    return now;
  }

  #lookLater(): void {
    if (this.#stopped.signal.aborted) return;
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      this.#looking = this.#looking.then(() => this.#look());
    }, this.#options.pollMs);
  }

  async #look(): Promise<void> {
    if (this.#unreported.size > 0) this.#options.handOff([...this.#unreported]);
    this.#unreported.clear();
    for (const agent of this.#agents.values()) {
      try {
        await this.#lookFor(agent);
      } catch (error) {
        this.#tellHeldUp(agent, error);
      }
    }
    if (this.owed > 0) this.#lookLater();
  }

  /** Finds out which entries are settled, writes that to disk, and then acknowledges them upstream. */
  async #lookFor(agent: BridgedAgent): Promise<void> {
    const { inbox, journal } = this.#options;
    const oldest = agent.oldest();
    if (oldest.length > 0) {
      const read = await inbox.gone({ entrySeqs: oldest.map(({ entrySeq }) => entrySeq) });
      if (read.kind === 'silent') return journal.tell('link.bridge-waiting', { agentId: agent.agentId, why: read.why });
      await this.#judge(
        agent,
        oldest.filter(({ entrySeq }) => read.entrySeqs.includes(entrySeq)),
      );
    }
    agent.keep();
    // Confirm whatever is waiting now: a delivery may have been repeated on another connection in the meantime.
    for (const [msgId, delivery] of agent.waiting) {
      if (!agent.isSettled(msgId)) continue;
      agent.waiting.delete(msgId);
      agent.heldUp = undefined;
      delivery.confirm();
    }
  }

  /**
   * Decides what became of entries that are gone. Those that their lifecycle may still read are settled; the others are
   * placed again. The lifecycle must be looked up after the entries were found to be gone.
   */
  async #judge(agent: BridgedAgent, gone: readonly Waiting[]): Promise<void> {
    const { inbox, tally, journal, node } = this.#options;
    for (const key of new Set(gone.map(({ member }) => member))) {
      const entries = gone.filter(({ member }) => member === key);
      const member = readMember(key);
      if (member === undefined) continue;
      const now = await inbox.living({ member });
      if (now.kind === 'silent') {
        journal.tell('link.bridge-waiting', { agentId: agent.agentId, why: now.why });
        continue;
      }
      const reads = ({ delivery }: Waiting) =>
        now.kind === 'living' &&
        now.member.uid === member.uid &&
        mayRead(now.grant, bridgedChannel(delivery.payload, node));
      const settled = entries.filter(reads).map(({ delivery }) => delivery.msgId);
      const orphaned = entries.map(({ delivery }) => delivery.msgId).filter((msgId) => !settled.includes(msgId));
      tally.add('bridge.settled', '', settled.length);
      tally.add('bridge.orphaned', '', orphaned.length);
      agent.settle(settled);
      for (const delivery of agent.release(orphaned)) this.#storeLater(agent, delivery);
    }
  }

  /** Logs a problem once, until a delivery succeeds again. */
  #tellHeldUp(agent: BridgedAgent, error: unknown): void {
    const why = messageOf(error);
    this.#options.tally.add('bridge.held-up');
    // Compare by error code if there is one, because the text may name a different file each time.
    const kind = (error as { code?: string }).code ?? why;
    if (agent.heldUp === kind) return;
    agent.heldUp = kind;
    this.#options.journal.tell('link.bridge-held-up', { agent: agent.name, agentId: agent.agentId, why });
  }
}

/** Waits, but not longer than until `ended` is aborted. */
const pause = (ms: number, ended: AbortSignal): Promise<void> =>
  new Promise((resolve) => {
    const over = (): void => {
      clearTimeout(timer);
      ended.removeEventListener('abort', over);
      resolve();
    };
    const timer = setTimeout(over, ms);
    ended.addEventListener('abort', over);
    if (ended.aborted) over();
  });

/** Keeps one hosted agent's marks true to its entries in INBOX. G1 to G8 are those of `bridge.ts`. */
import { memberKey } from '../../domain/names.ts';
import { bridgedChannel } from '../../domain/provider/bridge.ts';
import type { Destination, FoundEntry, HostedPost, StoreAnswer } from '../../domain/provider/hosted-inbox.ts';
import type { Held } from '../../domain/provider/marks.ts';
import type { Withdrawal } from '../../domain/provider/withdrawals.ts';
import { mayRead } from '../../domain/wire/rows.ts';
import { answered, type BridgeServices } from './bridge-services.ts';
import type { KeptMarks } from './kept-marks.ts';
import type { Delivery } from './ports.ts';
import { Witnesses } from './witnesses.ts';

export class MarkedEntries {
  readonly #name: string;
  readonly #services: BridgeServices;
  readonly #marks: KeptMarks;
  readonly #witnesses: Witnesses;
  /** What the marks were last compared with. Undefined while they are in doubt. */
  #comparedTo: Destination | undefined;
  /** The entries without a mark that were found then. */
  #unmarked = new Map<string, FoundEntry>();
  #isDaemonTold = true;

  constructor(of: { agentId: string; name: string; marks: KeptMarks }, services: BridgeServices) {
    this.#name = of.name;
    this.#marks = of.marks;
    this.#services = services;
    this.#witnesses = new Witnesses(of.agentId, services.inbox);
  }

  /** G1: an entry that is gone is settled if it was neither lost nor withdrawn, and its member may still read it. */
  async judge(gone: readonly Delivery[], to: Destination): Promise<void> {
    if (!this.#isCompared(to)) return this.#compare(to);
    const lost = await this.#witnesses.lostOf(gone.flatMap(({ msgId }) => this.#marks.held.get(msgId) ?? []));
    if (lost.size > 0) return this.#compare(to);
    for (const delivery of gone) {
      if (this.#mayRead(delivery, to) && !this.#isWithdrawn(delivery.msgId)) {
        this.#services.tally.add('bridge.settled');
        this.#marks.set(delivery.msgId, 'settled');
      } else this.#release(delivery.msgId);
    }
  }

  #isWithdrawn(msgId: string): boolean {
    const held = this.#marks.held.get(msgId);
    return held !== undefined && this.#services.withdrawals.read().has({ ...held, msgId });
  }

  #isCompared(to: Destination): boolean {
    const before = this.#comparedTo;
    if (before?.member.uid !== to.member.uid || before.life !== to.life) return false;
    return before.connection === to.connection && before.grant.revision === to.grant.revision;
  }

  /** G6: compares the marks with the entries that are there. One that is missing keeps its mark if it may be settled. */
  async #compare(to: Destination): Promise<void> {
    const { inbox, daemon, journal } = this.#services;
    this.#comparedTo = undefined;
    for (const [msgId, { member }] of this.#marks.held) if (member !== memberKey(to.member)) this.#release(msgId);
    const marks = new Map(this.#marks.held);
    // No daemon runs during a rebuild, so its answer shows that INBOX has all that will come back.
    if (marks.size > 0 || this.#marks.numbers.size > 0) answered(await daemon.handOff(to.member));
    const found = answered(await inbox.list(to)).entries;
    const lost = await this.#witnesses.lostOf([...marks.values()]);
    const hasMoved = (msgId: string, { entrySeq }: Held) => (found.get(msgId)?.entrySeq ?? entrySeq) !== entrySeq;
    // For marks of version 2, which have no witness.
    const showsLoss = [...marks].some(([msgId, held]) => held.entrySeq > to.lastSeq || hasMoved(msgId, held));
    let newWitness: string | undefined;
    let count = 0;
    for (const [msgId, held] of marks) {
      const entry = found.get(msgId);
      if (entry === undefined) {
        const isLost = held.witness === undefined ? showsLoss : lost.has(held.witness);
        if (isLost) count++;
        if (isLost || hasMissedGrant(held, to)) this.#release(msgId);
        continue;
      }
      const needsWitness = held.witness !== undefined && (lost.has(held.witness) || hasMoved(msgId, held));
      if (needsWitness) newWitness ??= await this.#witnesses.store(to);
      this.#hold(msgId, {
        ...held,
        entrySeq: entry.entrySeq,
        witness: needsWitness ? newWitness : held.witness,
        revision: mayRead(to.grant, entry.channel) ? to.grant.revision : held.revision,
      });
    }
    if (count > 0) journal.tell('link.bridge-lost', { agent: this.#name, count });
    this.#unmarked = new Map([...found].filter(([msgId]) => !marks.has(msgId)));
    this.#comparedTo = to;
  }

  /** G2: completes the marks of deliveries that have an entry already, also if no mark was ever written for it. */
  async adopt(deliveries: readonly Delivery[], to: Destination): Promise<void> {
    let newWitness: string | undefined;
    for (const delivery of deliveries) {
      const { msgId, seq } = delivery;
      const held = this.#marks.held.get(msgId);
      const entry = held ?? this.#unmarked.get(msgId);
      if (entry === undefined || this.#marks.isSettled(msgId)) continue;
      if (held?.witness === undefined) newWitness ??= await this.#witnesses.store(to);
      // If the present grant refuses the entry, the next one must not pass for its direct successor.
      const revision = held?.revision ?? (this.#mayRead(delivery, to) ? to.grant.revision : to.grant.revision - 1);
      const witness = held?.witness ?? newWitness;
      this.#hold(msgId, { entrySeq: entry.entrySeq, member: memberKey(to.member), witness, seq, revision });
      this.#unmarked.delete(msgId);
    }
  }

  /** Stores entries for the first posts, and marks them. */
  async store(posts: readonly HostedPost[], to: Destination): Promise<StoreAnswer> {
    const { inbox, tally, withdrawals } = this.#services;
    this.#marks.keepStoring(posts);
    const [member, before] = [memberKey(to.member), withdrawals.read()];
    const witness = this.#witnesses.make();
    const counted = posts.map((post) => ({ ...post, withdrawn: before.entrySeqsOf(member, post.msgId).length }));
    const answer = await inbox.store({ ...to, posts: counted, witness });
    // They may have been stored all the same.
    if (answer.kind === 'silent') this.#comparedTo = undefined;
    if (answer.kind !== 'stored') return answer;
    const shared = { member, witness: witness.id, revision: to.grant.revision };
    for (const [nth, { msgId, seq }] of posts.entries()) {
      const entrySeq = answer.entrySeqs[nth];
      if (entrySeq === undefined) break;
      // A rebuilt INBOX may assign the sequence of a withdrawn entry again. The next entry then needs yet another id.
      if (before.has({ member, msgId, entrySeq })) await withdrawals.add([{ member, msgId, entrySeq }]);
      tally.add('bridge.stored');
      this.#hold(msgId, { ...shared, entrySeq, seq });
    }
    return answer;
  }

  /** G7. */
  async withdraw(cursor: number, { member }: Destination): Promise<void> {
    const { inbox, daemon, journal } = this.#services;
    const passed = [...this.#marks.numbers].filter(([, seq]) => seq <= cursor);
    if (passed.length === 0) return;
    const found = answered(await inbox.list({ member })).entries;
    const entries = passed.flatMap(([msgId]) => {
      const entry = found.get(msgId);
      return entry === undefined ? [] : [{ ...entry, msgId }];
    });
    await this.#noteWithdrawals(entries.map(({ msgId, entrySeq }) => ({ member: memberKey(member), msgId, entrySeq })));
    answered(await daemon.withdraw(member, entries));
    if (entries.length > 0) journal.tell('link.bridge-withdrawn', { agent: this.#name, count: entries.length });
    for (const [msgId] of passed) {
      this.#marks.set(msgId, 'released');
      this.#unmarked.delete(msgId);
    }
  }

  /** G8: this has to be on disk before the entries go. */
  async #noteWithdrawals(all: readonly Withdrawal[]): Promise<void> {
    const { withdrawals } = this.#services;
    const known = withdrawals.read();
    const added = all.filter((each) => !known.has(each));
    if (added.length > 0) await withdrawals.add(added);
  }

  /** What follows once the marks are on disk: the daemon hears of new entries, and old witnesses go. */
  async followUp(to: Destination): Promise<void> {
    if (!this.#isDaemonTold) answered(await this.#services.daemon.handOff(to.member));
    this.#isDaemonTold = true;
    await this.#witnesses.prune([...this.#marks.held.values()], to);
  }

  #mayRead({ payload }: Delivery, { grant }: Destination): boolean {
    return mayRead(grant, bridgedChannel(payload, this.#services.node));
  }

  #hold(msgId: string, held: Held): void {
    const before = this.#marks.held.get(msgId);
    const isSameEntry = before?.entrySeq === held.entrySeq && before.witness === held.witness;
    if (isSameEntry && before.seq === held.seq && before.revision === held.revision) return;
    this.#marks.set(msgId, held);
    this.#isDaemonTold = false;
  }

  /** Forgets an entry that nobody will read, so that its delivery is stored again. */
  #release(msgId: string): void {
    this.#services.tally.add('bridge.orphaned');
    this.#marks.set(msgId, 'released');
  }
}

/** Whether a grant lay between that of the mark and the present one. It may have refused the entry. */
const hasMissedGrant = ({ revision }: Held, { grant }: Destination): boolean =>
  revision !== undefined && grant.revision > revision + 1;

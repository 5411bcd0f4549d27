/**
 * A world in which one agent reads with the real client. It follows what the agent's code is given, and says what must
 * never happen. Some of that holds only while nothing fails (`isCalm`), and some only if the agent also has one process.
 */

import type { PulledCopy } from '../../../src/client/reading/copies.ts';
import type { Surfaced } from '../../../src/client/reading/receiver.ts';
import type { WorkOutcome } from '../../../src/client/working/outcome.ts';
import { readJson } from '../../../src/domain/wire/message.ts';
import { idOf } from '../../../src/torture/shapes.ts';
import { startClient, type WorldClient } from './client.ts';
import { LIVE, World } from './world.ts';

export const CHANNEL = 'ops';
/** Without a fault, the network is this fast even with all of a burst on its way. */
const TRANSIT_MS = 100;
/** A copy may wait this long in the client. The daemon may have withdrawn one that is older. */
const FRESH_MS = 500;
/** Without a fault, a reader that wants a pending post gets it within this time. */
const PROMPT_MS = 2_000;

/** What has become of one post. */
interface Fate {
  readonly seq: number;
  readonly postedAt: number;
  readonly isAddressed: boolean;
  /** Its last delivery by the broker. */
  sent?: { readonly at: number; readonly copySeq: number; readonly deliveries: number };
  /** The process to which the broker has sent it; `several` for more than one. */
  puller?: WorldClient | 'several';
  /** How many times the agent's code has got it. */
  seen: number;
  /** The process whose code has it now. */
  holder?: WorldClient;
  /** The process that has confirmed it. */
  confirmer?: WorldClient;
  /** When `retryLater` lets it come again. */
  notBefore?: number;
  /** It was put off, returned by a slot, or seen in a redelivery. Each may cost it its place in the order. */
  isDisplaced?: boolean;
}

export class ReadingWorld extends World {
  readonly isCalm: boolean;
  readonly isAlone: boolean;
  readonly clients = new Set<WorldClient>();
  readonly #window: number;
  readonly #fates = new Map<number, Fate>();
  /** The live posts that each process has heard and its code has not got, with their times. */
  readonly #live = new Map<WorldClient, Map<string, number>>();
  /** For each worker that is not asked to stop, its slots, what is left of its limit, and the posts that the broker has sent to it. */
  readonly #workers = new Map<WorldClient, { slots: number; left(): number; sent: Set<Fate> }>();
  /** Since when the agent's code has waited for a post. */
  #wantsSince: number | undefined;

  constructor(seed: number) {
    const windowSize = [256, 8, 256, 2, 256][seed % 5];
    // A read that is about to end asks the daemon without a pause while confirmed copies fill the window.
    super(seed, { people: 2, numbers: { windowSize, removalDelayMs: 20 } });
    this.#window = windowSize;
    this.isCalm = this.random.chance(0.75);
    this.isAlone = this.random.chance(0.75);
  }

  get agent() {
    return this.people[0];
  }
  get now(): number {
    return this.time.clock.now().monotonicMs;
  }
  get pending(): Fate[] {
    return [...this.#fates.values()].filter(({ confirmer }) => confirmer === undefined);
  }
  get #isOrderly(): boolean {
    return this.isCalm && this.isAlone;
  }

  /** The oldest post that a read could have had at this time. The daemon may not have heard of the last confirmation. */
  #dueAt(at: number): Fate | undefined {
    return this.pending
      .filter(({ sent }, place) => sent !== undefined || place < this.#window - 1)
      .find(({ holder, postedAt, notBefore = postedAt }) => holder === undefined && notBefore < at - TRANSIT_MS);
  }

  must(holds: boolean, otherwise: string): void {
    if (holds) return;
    this.wrong.push(otherwise);
    this.say(`✗ ${otherwise}`);
  }

  override look(): void {
    super.look();
    const since = this.now - PROMPT_MS;
    if (!this.#isOrderly || !(this.#wantsSince < since)) return;
    const due = this.#dueAt(since);
    const [{ slots = 1, left = () => 1 } = {}] = this.#workers.values();
    const isBusy =
      this.pending.filter(({ holder }) => holder !== undefined).length >= Math.min(slots, Math.max(1, left()));
    this.must(due === undefined || isBusy, `a reader waits although #${due?.seq} is pending`);
  }

  startClient(): WorldClient {
    const client = startClient(this, this.agent, (copy) => this.#delivered(client, copy));
    this.clients.add(client);
    this.#live.set(client, new Map());
    return client;
  }

  postDurable(isAddressed: boolean): void {
    const mentions = isAddressed ? [this.agent.name] : [];
    this.post(this.people[1], CHANNEL, { id: idOf(this.posts.length), mentions });
    const { seq } = this.posts.at(-1);
    this.#fates.set(seq, { seq, postedAt: this.now, isAddressed, seen: 0 });
  }

  postLive(): void {
    this.post(this.people[1], LIVE, { id: idOf(this.posts.length) });
    const message = readJson(this.broker.chat.get(this.posts.at(-1).seq).data);
    for (const client of this.clients) {
      if (!client.line.isUp) continue;
      this.#live.get(client).set(message.id, this.now);
      client.receiver.offerUncopied({ message, seq: null, copy: 'none' });
    }
  }

  #delivered(client: WorldClient, { seq, copySeq, deliveries }: PulledCopy): void {
    this.say(`the broker sends #${seq} (${deliveries}×)`);
    const fate = this.#fates.get(seq);
    fate.sent = { at: this.now, copySeq, deliveries };
    fate.puller = (fate.puller ?? client) === client ? client : 'several';
    if (!this.isCalm) return;
    this.must(fate.holder === undefined, `#${seq} was delivered while a reader held it`);
    const worker = this.#workers.get(client);
    if (worker === undefined || !this.isAlone) return;
    this.must(!worker.sent.has(fate), `#${seq} was delivered twice to a worker that nothing has disturbed`);
    worker.sent.add(fate);
    const ahead = [...worker.sent].filter(({ confirmer, sent }) => !confirmer && sent.deliveries === 1);
    this.must(ahead.length <= 2 * worker.slots, `a worker with ${worker.slots} slots has pulled ${ahead.length} posts`);
  }

  wants(isWaiting: boolean): void {
    this.#wantsSince = isWaiting ? this.now : undefined;
  }

  /** The agent's code has got a post. */
  surfaced(client: WorldClient, { seq, message, durable, attempt }: Surfaced): void {
    this.say(`the agent gets ${durable ? `#${seq}` : message.id}`);
    if (!durable) {
      this.must(this.#live.get(client).delete(message.id), `${message.id} came live twice`);
      return;
    }
    const fate = this.#fates.get(seq);
    fate.seen++;
    this.must(fate.confirmer !== client, `#${seq} came again after its confirmation`);
    if (this.#isOrderly) {
      const isWorker = client.actor.system.get('work-pool') !== undefined;
      const isPassed = ({ holder, isDisplaced, isAddressed }: Fate) =>
        !holder && !isDisplaced && (isAddressed || !isWorker);
      const older = this.pending.find((each) => each.seq < seq && isPassed(each));
      this.must(older === undefined || fate.isDisplaced, `#${seq} came before #${older?.seq}`);
      this.must(fate.confirmer === undefined, `#${seq} came after another process had confirmed it`);
      this.must(this.now >= (fate.notBefore ?? 0), `#${seq} came before its delay was over`);
      const isCounted = attempt === fate.seen || fate.puller !== client || fate.isDisplaced;
      this.must(isCounted, `#${seq} has come ${fate.seen}×, but as attempt ${attempt}`);
    }
    fate.holder = client;
    fate.isDisplaced ||= fate.sent.deliveries > 1;
  }

  /** For a post that goes to the agent's code as soon as the read yields it. */
  mustBeFresh(client: WorldClient, { seq, durable }: Surfaced): void {
    this.must(client.line.isUp, 'a post came without a connection');
    const waitedMs = durable && this.isAlone ? Math.round(this.now - this.#fates.get(seq).sent.at) : 0;
    this.must(waitedMs < FRESH_MS + TRANSIT_MS, `#${seq} came after it had waited ${waitedMs} ms in the client`);
  }

  /** The agent's code has worked on a post, for however long. */
  mustBeReserved({ seq, durable }: Surfaced): void {
    const { holder, sent } = (durable && this.#isOrderly && this.#fates.get(seq)) || {};
    const { reserved } = this.broker.deliveries.of(this.agent.member);
    this.must(!holder || reserved.includes(sent.copySeq), `#${seq} was free for other readers while one held it`);
  }

  async confirm(client: WorldClient, post: Surfaced): Promise<void> {
    if (post.durable) Object.assign(this.#fates.get(post.seq), { holder: undefined, confirmer: client });
    await post.confirm();
  }

  async retryLater(post: Surfaced, delayMs: number): Promise<void> {
    this.say(`the agent puts #${post.seq} off for ${delayMs} ms`);
    Object.assign(this.#fates.get(post.seq), { holder: undefined, notBefore: this.now + delayMs, isDisplaced: true });
    await post.retryLater({ delayMs });
  }

  /** The agent's code is done with the posts that it has not confirmed, or with this one. */
  letGo(client: WorldClient, post?: Surfaced): void {
    for (const fate of this.#fates.values()) {
      if (fate.holder === client && fate.seq === (post?.seq ?? fate.seq)) fate.holder = undefined;
    }
  }

  /** A read that has asked at `askedAt` was told that nothing more is pending. */
  drained(client: WorldClient, askedAt: number): void {
    this.say('the read has found nothing more');
    const [id, heardAt] = this.#live.get(client).entries().next().value ?? [];
    this.must(!(heardAt < askedAt), `a read has ended although ${id} had come live`);
    const due = this.#isOrderly ? this.#dueAt(askedAt) : undefined;
    this.must(due === undefined, `a read has ended although #${due?.seq} was pending`);
  }

  /** A read has ended, so it must have left nothing reserved. */
  ended(): void {
    this.say('the read has ended');
    this.wants(false);
    if (!this.#isOrderly) return;
    const { dlv, deliveries } = this.broker;
    const copies = deliveries.of(this.agent.member).reserved.flatMap((seq) => dlv.get(seq) ?? []);
    const kept = copies.map(({ data }) => this.#fates.get(readJson(data).seq)).find(({ notBefore }) => !notBefore);
    this.must(kept === undefined, `#${kept?.seq} has not gone back to the broker at the end of its read`);
  }

  /** Returns how to say that the worker is asked to stop. */
  working(client: WorldClient, slots: number, left: () => number): () => void {
    this.#workers.set(client, { slots, left, sent: new Set() });
    this.wants(true);
    return () => {
      this.#workers.delete(client);
      this.wants(false);
    };
  }

  /** @param isChoosy The worker runs only the posts that are addressed to the agent. */
  outcome(client: WorldClient, { seq, outcome, reason }: WorkOutcome, isChoosy: boolean): void {
    this.say(`the worker says #${seq} ${outcome} ${reason ?? ''}`);
    const fate = this.#fates.get(seq);
    const hasRun = fate.holder === client;
    if (hasRun) fate.holder = undefined;
    this.wants(this.#workers.has(client));
    fate.isDisplaced ||= outcome === 'returned';
    if (outcome !== 'confirmed') return;
    this.must(!this.isCalm || hasRun || (isChoosy && !fate.isAddressed), `#${seq} was confirmed without a run`);
    this.must(!this.#isOrderly || !fate.confirmer, `#${seq} has two outcomes`);
    fate.confirmer = client;
  }
}

/**
 * An in-memory broker for one space, for tests: its streams and buckets, and what happens to them outside of the
 * daemon. It outlives the daemons that use it. The ports reach it through a `Wire`, where faults can be injected.
 */
import { ENTRY_IDS_MS, POST_IDS_MS } from '../../../src/domain/wire/layout.ts';
import { FANOUT_CONSUMER } from '../../../src/domain/wire/subjects.ts';
import type { ManualClock } from './clock.ts';
import { MemoryDeliveries } from './deliveries.ts';
import { FanoutConsumer } from './fanout-consumer.ts';
import { Requests } from './requests.ts';
import { MemoryStream } from './stream.ts';

export interface MemoryBrokerSetting {
  readonly clock: ManualClock;
  readonly space: string;
  /** Posts that CHAT keeps on each subject. */
  readonly history?: number;
  readonly leaseTtlMs?: number;
  readonly maxPayload?: number;
}

export class MemoryBroker {
  readonly space: string;
  readonly clock: ManualClock;
  readonly maxPayload: number;
  readonly chat: MemoryStream;
  readonly inbox: MemoryStream;
  readonly dlv: MemoryStream;
  readonly channels: MemoryStream;
  readonly members: MemoryStream;
  readonly acl: MemoryStream;
  readonly lanes: MemoryStream;
  readonly leaseTtlMs: number;
  readonly lease: MemoryStream;
  readonly deliveries: MemoryDeliveries;
  readonly requests = new Requests();
  /** The writer's durable consumer; undefined after it was deleted. */
  fanout: FanoutConsumer | undefined;
  #isUp = true;
  readonly #listeners = new Set<(isUp: boolean) => void>();

  constructor({ clock, space, history = 10_000, leaseTtlMs = 30_000, maxPayload = 1_048_576 }: MemoryBrokerSetting) {
    this.clock = clock;
    this.space = space;
    this.maxPayload = maxPayload;
    const bucket = () => new MemoryStream({ clock, perSubject: 1 });
    this.chat = new MemoryStream({ clock, perSubject: history, duplicateWindowMs: POST_IDS_MS });
    this.inbox = new MemoryStream({ clock, duplicateWindowMs: ENTRY_IDS_MS });
    this.dlv = new MemoryStream({ clock });
    this.channels = bucket();
    this.members = bucket();
    this.acl = bucket();
    this.lanes = bucket();
    this.leaseTtlMs = leaseTtlMs;
    this.lease = new MemoryStream({ clock, perSubject: 1, maxAgeMs: leaseTtlMs });
    this.deliveries = new MemoryDeliveries({ clock, stream: this.dlv, space });
    this.fanout = new FanoutConsumer({ clock, stream: this.chat, after: 0 });
  }

  get isUp(): boolean {
    return this.#isUp;
  }

  /** Calls `listener` whenever the broker goes down or comes back. Returns how to stop that. */
  listen(listener: (isUp: boolean) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Drops all connections. Stored messages stay. */
  stop(): void {
    this.#isUp = false;
    this.#tell();
  }

  start(): void {
    for (const stream of [this.chat, this.inbox, this.dlv]) stream.restart();
    this.#isUp = true;
    this.#tell();
  }

  /** Deletes the writer's durable consumer. */
  deleteFanout(): void {
    this.fanout?.end(`${FANOUT_CONSUMER} was deleted`);
    this.fanout = undefined;
  }

  /** Expires old messages and deliveries. Called after the clock was advanced. */
  tick(): void {
    this.lease.age();
    this.deliveries.tick();
  }

  #tell(): void {
    for (const listener of [...this.#listeners]) listener(this.#isUp);
  }
}

/** The metrics of a process, collected on request from its counters, its state machines and the store. */

import { Counter, collectDefaultMetrics, Gauge, Registry } from 'prom-client';
import { type Expiry, type MetricEntry, type MetricName, metricOf, metrics } from '../domain/inspector/metrics.ts';
import type { RankingAnswer } from '../domain/inspector/overview.ts';
import type { StoreSize } from '../services/storage/store-size.ts';
import { leavesOf } from './ring.ts';
import type { Tap } from './tap.ts';

/** What a process reports about itself, besides its state machines. */
export interface Exhibit {
  /** All counters, by `name` or `name{label}`. */
  counts(): Readonly<Record<string, number>>;
  /** Whether the process does its job. */
  ready(): boolean;
  /** Why it does not, if that is known. */
  why?(): string | undefined;
  /** Whether its root actor still runs. */
  alive(): boolean;
  stalledMs(): number;
  /** The pending entries; undefined while the store cannot be read. */
  owed(): Promise<{ readonly entries: number; readonly oldestAgeMs: number; readonly parked: number } | undefined>;
  /** Undefined unless it serves. */
  store?(): Promise<StoreSize> | undefined;
  /** The members that are furthest behind, among those with this text in their name or channels; undefined unless it serves. */
  ranking?(search: string): Promise<RankingAnswer> | undefined;
  /** Milliseconds since the epoch. */
  credentialExpiresAt?(): number | undefined;
  expiries?(): Promise<readonly Expiry[]>;
}

/** The shortest interval between two reads of the store, however often metrics are requested. */
const OWED_MS = 2_000;
/** The same for what expires. */
const EXPIRIES_MS = 30_000;

export class Metrics {
  readonly #registry = new Registry();
  readonly #tap: Tap;
  readonly #transitions = new Map<string, number>();
  #exhibit: Exhibit | undefined;
  #owed: { readonly at: number; readonly answer: ReturnType<Exhibit['owed']> } | undefined;
  #expiries: { readonly at: number; readonly answer: Promise<readonly Expiry[]> } | undefined;
  #store: Promise<StoreSize | undefined> | undefined;
  readonly #metrics: ReadonlyMap<string, Counter | Gauge>;

  constructor(tap: Tap) {
    this.#tap = tap;
    tap.listen({
      stepped: ({ actor: { machine = '' }, ignored }) => {
        if (!ignored) this.#transitions.set(machine, (this.#transitions.get(machine) ?? 0) + 1);
      },
    });
    collectDefaultMetrics({ register: this.#registry });
    this.#metrics = new Map(
      Object.entries<MetricEntry>(metrics).map(([name, { kind, help, labels = [] }]) => {
        const of = { name, help, labelNames: [...labels], registers: [this.#registry] };
        return [name, kind === 'counter' ? new Counter(of) : new Gauge(of)];
      }),
    );
  }

  show(exhibit: Exhibit): void {
    this.#exhibit = exhibit;
  }
  get exhibit(): Exhibit | undefined {
    return this.#exhibit;
  }

  readonly type = this.#registry.contentType;

  /** The metrics in the text format of Prometheus. */
  async text(): Promise<string> {
    const [owed, expiries] = await Promise.all([this.#askOwed(), this.#askExpiries()]);
    const store = await this.#store;
    for (const metric of this.#metrics.values()) metric.reset();
    for (const [count, value] of Object.entries(this.#exhibit?.counts() ?? {})) {
      const { name, labels } = metricOf(count);
      this.#add(name, labels, value);
    }
    this.#add('plane3_ready', {}, this.#exhibit?.ready() === true ? 1 : 0);
    this.#add('plane3_stall_seconds_total', {}, (this.#exhibit?.stalledMs() ?? 0) / 1000);
    if (owed === undefined) {
      this.#metrics.get('plane3_owed_entries')?.remove();
      this.#metrics.get('plane3_owed_oldest_age_seconds')?.remove();
      this.#metrics.get('plane3_parked_posts')?.remove();
    } else {
      this.#add('plane3_parked_posts', {}, owed.parked);
      this.#add('plane3_owed_entries', {}, owed.entries);
      this.#add('plane3_owed_oldest_age_seconds', {}, owed.oldestAgeMs / 1000);
    }
    for (const { kind, at, ...labels } of expiries) {
      this.#add(`plane3_${kind}_expiry_seconds`, labels, Math.round((at - Date.now()) / 1000));
    }
    this.#addStore(store);
    this.#addMachines();
    return this.#registry.metrics();
  }

  #addStore(store: StoreSize | undefined): void {
    for (const [part, bytes] of Object.entries(store?.bytes ?? {})) this.#add('plane3_store_bytes', { part }, bytes);
    if (store?.notice === undefined) {
      this.#metrics.get('plane3_store_capacity_bytes')?.remove();
      this.#metrics.get('plane3_store_level')?.remove();
    } else {
      this.#add('plane3_store_capacity_bytes', {}, store.notice.capacity);
      this.#add('plane3_store_level', {}, ['ok', 'low', 'full'].indexOf(store.notice.level));
    }
  }

  #addMachines(): void {
    let held = 0;
    let outageMs = 0;
    for (const { session, machine } of this.#tap.live()) {
      const snapshot = this.#tap.snapshotOf(session);
      if (machine === undefined || snapshot === undefined) continue;
      const states = leavesOf(snapshot.value);
      for (const state of states) this.#add('plane3_actors', { machine, state }, 1);
      if (machine === 'lease' && states.some((state) => state.startsWith('Held'))) held = 1;
      if (machine === 'broker-watch' && states.some((state) => state.startsWith('Disconnected'))) {
        outageMs = performance.now() - Number((snapshot.context as { since?: number }).since ?? performance.now());
      }
    }
    this.#add('plane3_lease_held', {}, held);
    this.#add('plane3_outage_seconds', {}, outageMs / 1000);
    for (const [machine, count] of this.#transitions) this.#add('plane3_machine_transitions_total', { machine }, count);
  }

  #add(name: MetricName, labels: Record<string, string>, value: number): void {
    this.#metrics.get(name)?.inc(labels, value);
  }

  #askExpiries(): Promise<readonly Expiry[]> {
    const now = performance.now();
    if (this.#expiries !== undefined && now - this.#expiries.at <= EXPIRIES_MS) return this.#expiries.answer;
    const answer = this.#exhibit?.expiries?.().catch(() => {
      // The process is still starting.
      this.#expiries = undefined;
      return [];
    });
    this.#expiries = answer && { at: now, answer };
    return answer ?? Promise.resolve([]);
  }

  /** Requests share the answer of the last read until it is too old. */
  async #askOwed(): ReturnType<Exhibit['owed']> {
    const exhibit = this.#exhibit;
    if (exhibit === undefined) return undefined;
    const now = performance.now();
    if (this.#owed === undefined || now - this.#owed.at > OWED_MS) {
      this.#owed = { at: now, answer: exhibit.owed().catch(() => undefined) };
      this.#store = exhibit.store?.()?.catch(() => undefined);
    }
    return this.#owed.answer;
  }
}

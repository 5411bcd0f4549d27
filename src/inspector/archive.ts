/**
 * Keeps the first and the latest steps of each machine, with the starts and ends of their actors. So a machine that
 * polls cannot displace the handshakes of a start, as it does in the ring.
 */
import type { Began, Ended, Seen, Stepped } from './records.ts';

/** How many of a machine's first steps are kept, and how many of its latest. The page keeps as many. */
const KEPT_STEPS = 100;

interface Life {
  readonly machine: string;
  readonly parent: Life | undefined;
  readonly began: Began;
  ended?: Ended;
}

interface KeptStep {
  readonly step: Stepped;
  readonly life: Life;
}

export class Archive {
  /** By session. The life of an actor that has ended lasts as long as a kept step refers to it. */
  readonly #running = new Map<string, Life>();
  /** By machine. */
  readonly #steps = new Map<string, KeptStep[]>();

  add(record: Seen): void {
    if (record.kind === 'began') return this.#begin(record);
    const life = this.#running.get(record.session);
    if (life === undefined) return;
    if (record.kind === 'stepped') return this.#keep({ step: record, life });
    life.ended = record;
    this.#running.delete(record.session);
  }

  /** The kept records up to number `seq`, oldest first. */
  upTo(seq: number): Seen[] {
    const records = new Set<Seen>();
    for (const { step, life } of [...this.#steps.values()].flat()) {
      records.add(step);
      for (let actor: Life | undefined = life; actor !== undefined; actor = actor.parent) {
        records.add(actor.began);
        if (actor.ended !== undefined) records.add(actor.ended);
      }
    }
    return [...records].filter((record) => record.seq <= seq).sort((a, b) => a.seq - b.seq);
  }

  #begin(began: Began): void {
    const { session, machine, parent = '' } = began.actor;
    if (machine !== undefined) this.#running.set(session, { machine, parent: this.#running.get(parent), began });
  }

  #keep(kept: KeptStep): void {
    if (kept.step.ignored) return;
    const steps = this.#steps.getOrInsert(kept.life.machine, []);
    steps.push(kept);
    if (steps.length > 2 * KEPT_STEPS) steps.splice(KEPT_STEPS, 1);
  }
}

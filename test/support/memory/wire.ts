/**
 * A connection to the in-memory broker. Every request passes it twice, there and back. Here the gate is checked and
 * faults are applied. A test that simulates a network decides with `pace` when each leg is done.
 */
import type { Gate } from '../../../src/services/fence.ts';
import type { Denied, Refused, Silent } from '../../../src/services/ports.ts';
import type { MemoryBroker } from './broker.ts';
import { Faults, notArrived } from './faults.ts';

export type Leg = 'there' | 'back' | 'news';
/** Resolves when this leg of the call is done. Never resolves if the caller is gone. */
export type Pace = (verb: string, leg: Leg) => Promise<void>;

export class Wire {
  readonly broker: MemoryBroker;
  readonly faults: Faults;
  readonly #gate: Gate;
  readonly #pace: Pace;

  constructor(of: { broker: MemoryBroker; gate?: Gate; faults?: Faults; pace?: Pace }) {
    this.broker = of.broker;
    this.faults = of.faults ?? new Faults();
    this.#gate = of.gate ?? (() => undefined);
    this.#pace = of.pace ?? (async () => {});
  }

  /** Why nothing may be sent now; undefined while the gate is open and the broker is up. */
  shut(): Silent | undefined {
    const why = this.#gate() ?? (this.broker.isUp ? undefined : 'disconnected');
    return why === undefined ? undefined : { kind: 'silent', why };
  }

  /** Sends a request: runs `work` at the broker and returns its result, or why there is none. */
  async ask<T>(verb: string, work: () => T): Promise<T | Refused | Denied | Silent> {
    const shut = this.shut();
    if (shut !== undefined) return shut;
    const fault = this.faults.take(verb);
    const failed = notArrived(fault, verb);
    await this.#pace(verb, 'there');
    if (failed !== undefined) return failed;
    if (!this.broker.isUp) return { kind: 'silent', why: 'disconnected' };
    const outcome = work();
    if (fault?.kind === 'hold') await fault.until;
    if (fault?.kind === 'delay') await this.broker.clock.sleep(fault.ms);
    await this.#pace(verb, 'back');
    if (fault?.kind === 'lost') return { kind: 'silent', why: 'timeout' };
    return this.broker.isUp ? outcome : { kind: 'silent', why: 'disconnected' };
  }

  /** Like `ask`, for ports that report every failure as `silent`. */
  async look<T>(verb: string, work: () => T): Promise<T | Silent> {
    const outcome = await this.ask(verb, () => ({ kind: 'looked' as const, value: work() }));
    if (outcome.kind === 'looked') return outcome.value;
    return outcome.kind === 'silent' ? outcome : { kind: 'silent', why: outcome.kind };
  }

  /** Returns a function that delivers events one at a time, in order. */
  newsOf(verb: string): (tell: () => void) => void {
    let before = Promise.resolve();
    return (tell) => {
      before = before.then(() => this.#pace(verb, 'news')).then(tell);
    };
  }
}

/**
 * Faults that a test injects between the ports and the broker. A fault applies to one method (`entries.storeAll`), to a
 * port (`entries.*`) or to everything (`*`). It lasts for a number of calls or until it is lifted.
 */
import type { Denied, Refused, Silent } from '../../../src/services/ports.ts';

type Fault =
  | { readonly kind: 'silent' }
  | { readonly kind: 'denied' }
  | { readonly kind: 'refused'; readonly code: string }
  | { readonly kind: 'lost' }
  | { readonly kind: 'delay'; readonly ms: number }
  | { readonly kind: 'hold'; readonly until: Promise<void> };

interface Rule {
  readonly pattern: string;
  readonly fault: Fault;
  times: number;
}

/** Ends a fault. */
export type Lift = () => void;

export class Faults {
  #rules: Rule[] = [];
  #draw: ((verb: string) => Fault | undefined) | undefined;
  readonly #held = new Set<() => void>();

  /** The request does not arrive, so there is no answer. */
  silent(pattern = '*', times = Number.POSITIVE_INFINITY): Lift {
    return this.#add({ pattern, fault: { kind: 'silent' }, times });
  }
  /** The request is denied for lack of permissions. */
  deny(pattern = '*', times = Number.POSITIVE_INFINITY): Lift {
    return this.#add({ pattern, fault: { kind: 'denied' }, times });
  }
  /** The broker refuses the request with this error code. */
  refuse(pattern: string, code: string, times = Number.POSITIVE_INFINITY): Lift {
    return this.#add({ pattern, fault: { kind: 'refused', code }, times });
  }
  /** The request is carried out, but the answer is lost. */
  loseAnswer(pattern = '*', times = 1): Lift {
    return this.#add({ pattern, fault: { kind: 'lost' }, times });
  }
  /** The answer takes this long, by the broker's clock. */
  delay(ms: number, pattern = '*', times = Number.POSITIVE_INFINITY): Lift {
    return this.#add({ pattern, fault: { kind: 'delay', ms }, times });
  }
  /** The request is carried out, but the answer waits until the hold is lifted. */
  hold(pattern = '*', times = Number.POSITIVE_INFINITY): Lift {
    let release = () => {};
    const until = new Promise<void>((resolve) => {
      release = resolve;
    });
    const lift = this.#add({ pattern, fault: { kind: 'hold', until }, times });
    const both = () => {
      lift();
      release();
      this.#held.delete(both);
    };
    this.#held.add(both);
    return both;
  }

  /** `draw` decides for each call that has no other fault. */
  atRandom(draw: (verb: string) => Fault | undefined): void {
    this.#draw = draw;
  }

  /** Lifts all faults. */
  clear(): void {
    this.#draw = undefined;
    this.#rules = [];
    for (const release of [...this.#held]) release();
  }

  /** Returns the fault for this call, if there is one, and counts it as used. */
  take(verb: string): Fault | undefined {
    const rule = this.#rules.find(({ pattern, times }) => times > 0 && fits(pattern, verb));
    if (rule === undefined) return this.#draw?.(verb);
    rule.times--;
    return rule.fault;
  }

  #add(rule: Rule): Lift {
    this.#rules.push(rule);
    return () => {
      this.#rules = this.#rules.filter((each) => each !== rule);
    };
  }
}

const fits = (pattern: string, verb: string): boolean =>
  pattern === '*' || pattern === verb || (pattern.endsWith('.*') && verb.startsWith(pattern.slice(0, -1)));

/** The outcome of a call that never arrived; undefined if it did. */
export function notArrived(fault: Fault | undefined, verb: string): Silent | Denied | Refused | undefined {
  switch (fault?.kind) {
    case 'silent':
      return { kind: 'silent', why: 'timeout' };
    case 'denied':
      return { kind: 'denied', subject: verb, operation: 'publish' };
    case 'refused':
      return { kind: 'refused', code: fault.code, message: `refused: ${verb}` };
    default:
      return undefined;
  }
}

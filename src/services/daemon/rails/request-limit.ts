/**
 * Limits how many requests each principal may have in progress. While the broker is silent, a request can wait for a
 * long time, and its sender may ask again. Reads of the store take turns, and are refused above the limit. The other
 * requests are counted apart, so that no number of reads keeps out a join or leave. Above their limit they get no reply,
 * and the sender may repeat them. A read is dropped if its turn comes after its sender has stopped waiting.
 *
 * Lists of memberships are counted apart too, and have a queue of their own. After a reconnect, a client before 0.10.0 asks for
 * the whole list once for each of its channels, and its joins wait for those lists.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describeError, Plane3Error } from '../../../domain/errors/catalogue.ts';
import { type DeliveryOp, storeReadOf } from '../../../domain/wire/rail.ts';
import type { Clock, RailRequest } from '../../ports.ts';
import type { Tally } from '../../tally.ts';
import { InOrder } from './in-order.ts';
import { type Aside, ReadTurns, type TurnPorts } from './read-turns.ts';

/** Per principal and rail. This is more than a client with very many channels asks at once. */
export const IN_FLIGHT_MAX = 1_024;

interface Outline {
  readonly kind: 'read' | 'list' | 'other';
  readonly read: DeliveryOp | undefined;
  readonly waitsMs: number;
}

function outlineOf({ body }: RailRequest): Outline {
  const { op, waitsMs } = Object(body);
  const read = storeReadOf(body);
  const kind = read !== undefined ? 'read' : op === 'listMemberships' ? 'list' : 'other';
  return { kind, read, waitsMs: typeof waitsMs === 'number' ? waitsMs : Number.POSITIVE_INFINITY };
}

/** A request without a turn has none to give up. */
const inPlace: Aside = (awaited) => awaited;

export class RequestLimit {
  readonly #tally: Tally;
  readonly #counts = new Map<string, number>();
  readonly #turns: ReadTurns;
  readonly #lists = new InOrder();
  readonly #clock: Clock;

  constructor(ports: TurnPorts & { readonly tally: Tally }) {
    this.#turns = new ReadTurns(ports);
    this.#tally = ports.tally;
    this.#clock = ports.clock;
  }

  /** Does the work for this request, unless its sender has too many in progress. */
  async take(request: RailRequest, work: (aside: Aside) => Promise<void>): Promise<void> {
    const { rail, principal, reply } = request;
    this.#turns.noteRequest(principal);
    const { kind, read, waitsMs } = outlineOf(request);
    const key = `${rail} ${principal} ${kind}`;
    const count = this.#counts.get(key) ?? 0;
    if (count >= IN_FLIGHT_MAX) {
      this.#tally.add('requests.not-taken', rail);
      if (read === undefined) return;
      const error = new Plane3Error('rail.too-many-reads', { principal, limit: IN_FLIGHT_MAX });
      return reply(read, { ok: false, error: describeError(error) });
    }
    this.#counts.set(key, count + 1);
    const until = this.#clock.now().monotonicMs + waitsMs;
    const ifAwaited = async (aside: Aside): Promise<void> =>
      this.#clock.now().monotonicMs > until ? this.#tally.add('requests.not-taken', rail) : work(aside);
    try {
      if (kind === 'read') await this.#turns.run(principal, ifAwaited, { isPage: read === 'readHistory' });
      // A list is made from memory, so only this wait lets the daemon hear other requests between two lists.
      else if (kind === 'list') await this.#lists.run(principal, rail, () => nextTurn().then(() => ifAwaited(inPlace)));
      else await work(inPlace);
    } finally {
      const left = (this.#counts.get(key) ?? 1) - 1;
      if (left === 0) this.#counts.delete(key);
      else this.#counts.set(key, left);
    }
  }
}

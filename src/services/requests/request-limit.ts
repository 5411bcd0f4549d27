/**
 * Limits how many requests each principal may have in progress. Requests can pile up while the broker does not answer, because
 * each then waits for a long time and its sender may ask again. Three kinds of request are counted separately, so that a flood
 * of reads cannot keep out a join or leave.
 *
 * The first kind is reads of the store. They take turns (`read-turns.ts`), and are refused with an error above the limit. A
 * read is dropped if its turn comes after its sender has stopped waiting.
 *
 * The second kind is `listMemberships`, which has its own queue. After a reconnect, a stock client may send that
 * request once for each of its channels, while its joins wait for the answers.
 *
 * The third kind is all other requests. Above the limit, requests of the second and third kind get no reply, and the sender may
 * repeat them.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describeError, Plane3Error } from '../../domain/errors/catalogue.ts';
import { type DeliveryOp, storeReadOf } from '../../domain/wire/rail.ts';
import type { Clock, RailRequest } from '../ports.ts';
import type { Tally } from '../tally.ts';
import { InOrder } from './in-order.ts';
import { type Aside, ReadTurns, type TurnOptions, type TurnPorts } from './read-turns.ts';

/**
 * The most requests of one kind that a principal may have in progress on one control subject. Even a client with very many
 * channels sends fewer at once.
 */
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

/** The operations that come in long series, as the options of their turns. */
const PACED: { readonly [Op in DeliveryOp]?: TurnOptions } = {
  readHistory: { isPage: true },
  historyTrimmed: { isPage: true },
  skipPosts: { isPage: true, writes: true },
};

/** Only reads of the store have a turn to give up while they wait. For all other requests, `aside` simply waits. */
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
      if (kind === 'read') await this.#turns.run(principal, ifAwaited, read && PACED[read]);
      // Listing memberships needs no I/O, so yield to the event loop first. Otherwise a series of `listMemberships` requests
      // would block all others.
      else if (kind === 'list') await this.#lists.run(principal, rail, () => nextTurn().then(() => ifAwaited(inPlace)));
      else await work(inPlace);
    } finally {
      const left = (this.#counts.get(key) ?? 1) - 1;
      if (left === 0) this.#counts.delete(key);
      else this.#counts.set(key, left);
    }
  }
}

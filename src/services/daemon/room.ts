/**
 * Answers `roomFor`: whether CHAT has space for an agent's post. Agents may not read the stream info of CHAT themselves,
 * because it lists all channels and senders.
 */
import { leftIn } from '../../domain/storage/chat-limit.ts';
import { historyIn } from '../../domain/storage/history-limit.ts';
import { roomFor } from '../../domain/storage/room-words.ts';
import { chatSubject, streams } from '../../domain/wire/subjects.ts';
import type { GatedBroker } from '../nats/connection/gated-broker.ts';
import type { Clock, Pause } from '../ports.ts';
import type { ProcessHandlers } from '../requests/period-parts.ts';
import { readStreamRoom, sendersAbove, writerBacklog } from '../storage/store-size.ts';

/**
 * After the daemon has read CHAT's free space for an agent, its next such read for that agent waits `factor` times as long as
 * the first one took, but at most `mostMs`.
 */
const REST = { factor: 3, mostMs: 300 };

interface Time {
  readonly clock: Clock;
  readonly pause: Pause;
}

/**
 * Lets concurrent `roomFor` requests of one agent share a single read from the broker, because a client sends one request for
 * each channel on which it has posts waiting. An agent has at most one read in progress. Each request gets the result of a read
 * that began after the request arrived.
 */
class SharedReads<T> {
  /**
   * For each principal, `#next` holds the upcoming read, which new requests can still share. `#rested` holds a promise that
   * resolves when the pause after the previous read is over.
   */
  readonly #next = new Map<string, Promise<T>>();
  readonly #rested = new Map<string, Promise<unknown>>();
  readonly #time: Time;

  constructor(time: Time) {
    this.#time = time;
  }

  join(principal: string, read: () => Promise<T>): Promise<T> {
    const next = this.#next.getOrInsertComputed(principal, () => this.#readAfterRest(principal, read));
    return next;
  }

  async #readAfterRest(principal: string, read: () => Promise<T>): Promise<T> {
    await this.#rested.get(principal);
    this.#next.delete(principal);
    const { clock, pause } = this.#time;
    const began = clock.now().monotonicMs;
    const rest = async (): Promise<void> => {
      await pause(Math.min(REST.factor * (clock.now().monotonicMs - began), REST.mostMs));
      this.#rested.delete(principal);
    };
    const reading = read();
    this.#rested.set(principal, reading.then(rest, rest));
    return reading;
  }
}

export function roomHandlers(broker: () => GatedBroker, space: string, time: Time): Pick<ProcessHandlers, 'roomFor'> {
  const readRoom = () => Promise.all([readStreamRoom(broker(), streams(space).chat), writerBacklog(broker(), space)]);
  const rooms = new SharedReads<Awaited<ReturnType<typeof readRoom>>>(time);
  const histories = new SharedReads<Awaited<ReturnType<typeof sendersAbove>>>(time);
  return {
    roomFor: async ({ principal, args }) => {
      const [chat, { floor, posts }] = await rooms.join(principal, readRoom);
      const answer = roomFor(chat, args.bytes);
      const filter = chatSubject(space, principal, '>');
      const listSubjects = () => sendersAbove(broker(), { space, chat, filter }, historyIn(chat.config));
      // If the store as a whole has no space for the post, the history limit of each channel does not matter, so it is not
      // checked.
      const senders = answer.fits ? await histories.join(principal, listSubjects) : [];
      return {
        ...answer,
        ...(senders.some(({ free }) => free === 0) && { atHistory: { ...answer, fits: false } }),
        left: leftIn(chat),
        nearlyFull: senders.map(({ channel, free }) => ({ channel, free })),
        writer: { floor, end: posts === 0 ? floor : chat.state.last_seq },
      };
    },
  };
}

/** The operation `roomFor`. Agents may not ask for the info of CHAT themselves: it names all channels and senders. */
import { setTimeout as pause } from 'node:timers/promises';
import { leftIn } from '../../../domain/storage/chat-limit.ts';
import { historyIn } from '../../../domain/storage/history-limit.ts';
import { roomFor } from '../../../domain/storage/room-words.ts';
import { chatSubject, streams } from '../../../domain/wire/subjects.ts';
import type { GatedBroker } from '../../nats/connection/gated-broker.ts';
import { readStreamRoom, sendersAbove, writerBacklog } from '../../storage/store-size.ts';
import type { Handlers } from './rail-work.ts';

/** After a read, the next one for the same agent waits so many times as long, up to a limit. */
const REST = { factor: 3, mostMs: 300 };

/**
 * Lets the requests of an agent share reads: a client asks once for each channel on which its posts wait. An agent has one
 * read in progress, and each request gets a read that began after it.
 */
class SharedReads<T> {
  /** By principal: the read that has not begun yet, and the end of the rest after the last read. */
  readonly #next = new Map<string, Promise<T>>();
  readonly #rested = new Map<string, Promise<unknown>>();

  join(principal: string, read: () => Promise<T>): Promise<T> {
    const next = this.#next.get(principal) ?? this.#readAfterRest(principal, read);
    this.#next.set(principal, next);
    return next;
  }

  async #readAfterRest(principal: string, read: () => Promise<T>): Promise<T> {
    await this.#rested.get(principal);
    this.#next.delete(principal);
    const began = performance.now();
    const rest = async (): Promise<void> => {
      await pause(Math.min(REST.factor * (performance.now() - began), REST.mostMs), undefined, { ref: false });
      this.#rested.delete(principal);
    };
    const reading = read();
    this.#rested.set(principal, reading.then(rest, rest));
    return reading;
  }
}

export function roomHandlers(broker: () => GatedBroker, space: string): Handlers {
  const readRoom = () => Promise.all([readStreamRoom(broker(), streams(space).chat), writerBacklog(broker(), space)]);
  const rooms = new SharedReads<Awaited<ReturnType<typeof readRoom>>>();
  const histories = new SharedReads<Awaited<ReturnType<typeof sendersAbove>>>();
  return {
    roomFor: async ({ principal, args }) => {
      const [chat, { floor, posts }] = await rooms.join(principal, readRoom);
      const answer = roomFor(chat, args.bytes);
      const filter = chatSubject(space, principal, '>');
      const listSubjects = () => sendersAbove(broker(), { space, chat, filter }, historyIn(chat.config));
      // A post that does not fit into the store fits on no channel.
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

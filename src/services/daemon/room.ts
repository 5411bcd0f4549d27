/** The operation `roomFor`. Agents may not ask for the info of CHAT themselves: it names all channels and senders. */
import { leftIn } from '../../domain/storage/chat-limit.ts';
import { historyIn } from '../../domain/storage/history-limit.ts';
import { roomFor } from '../../domain/storage/room-words.ts';
import { chatSubject, streams } from '../../domain/wire/subjects.ts';
import type { GatedBroker } from '../nats/connection/gated-broker.ts';
import { readStreamRoom, sendersAbove, writerBacklog } from '../storage/store-size.ts';
import type { Handlers } from './rail-work.ts';

export const roomHandlers = (broker: () => GatedBroker, space: string): Handlers => ({
  roomFor: async ({ principal, args }) => {
    const chat = await readStreamRoom(broker(), streams(space).chat);
    const filter = chatSubject(space, principal, '>');
    const [{ floor, posts }, senders] = await Promise.all([
      writerBacklog(broker(), space),
      sendersAbove(broker(), { space, chat, filter }, historyIn(chat.config)),
    ]);
    const answer = roomFor(chat, args.bytes);
    return {
      ...answer,
      left: leftIn(chat),
      ...(senders.some(({ free }) => free === 0) && { atHistory: { ...answer, fits: false } }),
      nearlyFull: senders.map(({ channel, free }) => ({ channel, free })),
      writer: { floor, end: posts === 0 ? floor : chat.state.last_seq },
    };
  },
});

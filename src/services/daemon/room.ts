/** The operation `roomFor`. Agents may not ask for the info of CHAT themselves: it names all channels and senders. */
import { roomFor } from '../../domain/storage/room-words.ts';
import { streams } from '../../domain/wire/subjects.ts';
import type { GatedBroker } from '../nats/connection/gated-broker.ts';
import { readStreamRoom } from '../storage/store-size.ts';
import type { Handlers } from './rail-work.ts';

export const roomHandlers = (broker: () => GatedBroker, space: string): Handlers => ({
  roomFor: async ({ args }) => roomFor(await readStreamRoom(broker(), streams(space).chat), args.bytes),
});

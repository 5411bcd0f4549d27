/** Replies of workers count their hops, so that two workers do not answer each other for ever. */
import type { Message } from '../wire/message.ts';

/** How many replies of workers led to this post. The field is the sender's own, and may hold anything. */
export const hopsOf = ({ hops }: Message): number =>
  typeof hops === 'number' && Number.isSafeInteger(hops) && hops > 0 ? hops : 0;

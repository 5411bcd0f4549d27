import { hash } from 'node:crypto';
import { digestOf } from '../domain/client/digest.ts';
import type { Message } from '../domain/wire/message.ts';

/** Names a post by its content. Unlike a sequence, that cannot come to mean another post after a restore. */
export const printOf = (message: Message): string =>
  hash('sha256', JSON.stringify([message.from.id, message.channel, message.ts, digestOf(message)])).slice(0, 16);

import type { Message } from '../wire/message.ts';

/**
 * 53 bits of a post's id and content, without its time. They tell apart the posts of one sender on one channel, so
 * nobody gains by a collision. Every copy needs one, and a cryptographic hash of its JSON would slow readers down.
 */
export function digestOf({ id, parts, mentions = [], replyTo = '', contextId = '' }: Message): number {
  const content = parts.map((part) => (part.kind === 'text' ? part.text : JSON.stringify(part)));
  let [low, high] = [parts.length, 1];
  for (const text of [id, replyTo, contextId, ...content, ...mentions]) {
    for (let at = 0; at <= text.length; at++) {
      const code = at === text.length ? -1 : text.charCodeAt(at);
      low = Math.imul(low ^ code, 0x9e3779b1);
      high = Math.imul(high ^ code, 0x85ebca6b);
      low ^= low >>> 15;
      high ^= high >>> 13;
    }
  }
  return (high >>> 11) * 2 ** 32 + (low >>> 0);
}

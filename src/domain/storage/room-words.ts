/** What senders, the log and `doctor` are told about the room of the store. */
import { MIB, sizeText } from '../sizes.ts';
import { limitIn, type StreamRoom, takenNow } from './chat-limit.ts';
import type { RoomNotice } from './room.ts';

/** Below this, hardly a post fits with its envelope. */
const SMALLEST_POST = 512;
const PURGE = '"cotal usage" shows what takes the room, and "cotal purge" frees it';

type Answer = { fits: boolean; refusal?: string };

/** What a sender whose message was refused is told. It says nothing about the posts of others. */
export function roomFor(chat: StreamRoom, bytes: number): Answer {
  if (bytes <= takenNow(chat)) return { fits: true };
  const { notice } = limitIn(chat);
  if (notice === undefined) return { fits: false, refusal: 'the stream CHAT is at a limit that plane3 did not set' };
  if (notice.level !== 'full' || bytes <= notice.largest) return { fits: false };
  return { fits: false, refusal: `${describeRoom(notice)}${notice.cause === undefined ? `; ${PURGE}` : ''}` };
}

/** Which posts are refused at the level `full`. */
export const refusedPosts = (largest: number): string =>
  `${largest < SMALLEST_POST ? 'all posts' : `posts above ${sizeText(largest)}`} are refused`;

/** What a level means for posts, and which limit causes it. If stored posts are not the cause, also what helps. */
export function describeRoom({ level, by, largest, cause }: RoomNotice): string {
  const limit = by === 'disk' ? "the reserve of the broker's disk" : '--max-store';
  if (level === 'ok') return `there is room below ${limit}`;
  const refused = refusedPosts(largest);
  const near = `the store is close to ${limit}, where posts are refused`;
  if (cause === undefined)
    return level === 'low' ? near : `the store is full: ${refused}, because they would exceed ${limit}`;
  if (cause.kind === 'removed') {
    const returning = 'room is coming back: the broker frees the files of removed posts within two minutes';
    return `${level === 'low' ? near : `${refused} for now`}, but ${returning}`;
  }
  const kept = `${sizeText(cause.kept)} are kept free for a post to the members of the largest channel`;
  const needed = cause.needed / MIB;
  const remedy =
    by === 'disk' ? `the store needs ${needed} MiB besides ${limit}` : `that needs --max-store ${needed}M or more`;
  return `${level === 'low' ? near : refused}, because ${kept}: ${remedy}`;
}

/** What senders, the log and `doctor` are told about the room of the store. */
import { MIB, sizeText } from '../sizes.ts';
import { limitIn, type StreamRoom, takenNow } from './chat-limit.ts';
import type { RoomNotice } from './room.ts';

/** Below this, hardly a post fits with its envelope. */
const SMALLEST_POST = 512;
const AT_HISTORY = 'senders that have reached --history';
const PURGE = '"cotal usage" shows what takes the room, and "cotal purge" frees it';

type Answer = { fits: boolean; refusal?: string };

/**
 * What a sender whose message was refused is told. It says nothing about the posts of others.
 * `atHistory`: the answer for a sender that has reached `--history`, if that is another.
 */
export function roomFor(chat: StreamRoom, bytes: number): Answer & { atHistory?: Answer } {
  const { notice, discard_new_per_subject } = limitIn(chat);
  const answer = bytes <= takenNow(chat) ? { fits: true } : noRoomFor(notice, bytes);
  if (!discard_new_per_subject) return answer;
  return { ...answer, atHistory: notice?.refusesAtHistory ? refusalOf(notice) : { ...answer, fits: false } };
}

function noRoomFor(notice: RoomNotice | undefined, bytes: number): Answer {
  if (notice === undefined) return { fits: false, refusal: 'the stream CHAT is at a limit that plane3 did not set' };
  return notice.level !== 'full' || bytes <= notice.largest ? { fits: false } : refusalOf(notice);
}

const refusalOf = (notice: RoomNotice): Answer => ({
  fits: false,
  refusal: `${describeRoom(notice)}${notice.cause === undefined ? `; ${PURGE}` : ''}`,
});

/** What a level means for posts, and which limit causes it. If stored posts are not the cause, also what helps. */
export function describeRoom({ level, by, largest, refusesAtHistory, cause }: RoomNotice): string {
  const limit = by === 'disk' ? "the reserve of the broker's disk" : '--max-store';
  if (level === 'ok') return `there is room below ${limit}`;
  const large = `posts above ${sizeText(largest)}${refusesAtHistory ? ` and those of ${AT_HISTORY}` : ''}`;
  const refused = `${largest < SMALLEST_POST ? 'all posts' : large} are refused`;
  const near = refusesAtHistory
    ? `the store is full for ${AT_HISTORY}, and close to ${limit}, where the others are refused too`
    : `the store is close to ${limit}, where posts are refused`;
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

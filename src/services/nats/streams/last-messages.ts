/**
 * Reads the last messages of subjects, and tells a missing message from one that the broker cannot read. Most reads
 * answer "not found" to both. `multi_last` looks the subjects up in the stream's index first, and so can prove absence.
 */
import type { Refused } from '../../ports.ts';
import type { GatedBroker } from '../connection/gated-broker.ts';
import { collect, type Single } from './direct-get.ts';

/** Subjects in one request. The broker allows 1024. */
const SUBJECTS_PER_REQUEST = 512;
/** Room for the other fields of a request. */
const QUERY_BYTES = 256;
const ANSWER_BYTES = 1024 * 1024;
/** Reads of a message before it counts as damaged. One may also fail because the message was replaced meanwhile. */
export const READ_ATTEMPTS = 3;
const DAMAGED = 'damaged';

/** The outcome for a message that the stream has but cannot read. */
export const damaged = (stream: string, subject: string): Refused => ({
  kind: 'refused',
  code: DAMAGED,
  message: `the broker cannot read a message on ${subject} in ${stream}`,
});
export const isDamaged = (read: Single): boolean => read.kind === 'refused' && read.code === DAMAGED;

/** Cuts a list of subjects into parts that each fit into one request, however long their senders have made them. */
export function* inRequests(subjects: readonly string[], maxPayload: number): Generator<readonly string[], void> {
  for (let at = 0; at < subjects.length;) {
    let part = subjects.slice(at, at + SUBJECTS_PER_REQUEST);
    while (part.length > 1 && Buffer.byteLength(JSON.stringify(part)) + QUERY_BYTES > maxPayload) {
      part = part.slice(0, Math.ceil(part.length / 2));
    }
    yield part;
    at += part.length;
  }
}

/**
 * An outcome for each of the subjects, which must fit into one request. A damaged message does not hide the others.
 * @returns `upTo`: a sequence that every replica that answered has reached.
 */
export async function readLasts(
  broker: GatedBroker,
  stream: string,
  subjects: readonly string[],
): Promise<{ outcomes: Map<string, Single>; upTo: number }> {
  const outcomes = new Map<string, Single>();
  let upTo = Number.POSITIVE_INFINITY;
  const read = async (asked: readonly string[], attempt: number): Promise<void> => {
    if (asked.length === 0) return;
    const answer = await collect(broker, stream, { multi_last: asked, max_bytes: ANSWER_BYTES });
    if (answer.kind === 'silent') {
      for (const subject of asked) outcomes.set(subject, answer);
      return;
    }
    upTo = Math.min(upTo, answer.upTo);
    for (const message of answer.messages) outcomes.set(message.subject, { kind: 'found', message });
    const rest = asked.filter((subject) => !outcomes.has(subject));
    if (answer.end === 'counted' && answer.pending === 0) {
      for (const subject of rest) outcomes.set(subject, { kind: 'absent' });
    } else if (asked.length > 1) {
      const half = Math.ceil(rest.length / 2);
      await Promise.all([read(rest.slice(0, half), 1), read(rest.slice(half), 1)]);
    } else if (attempt < READ_ATTEMPTS) await read(rest, attempt + 1);
    else for (const subject of rest) outcomes.set(subject, damaged(stream, subject));
  };
  await read(subjects, 1);
  return { outcomes, upTo };
}

/**
 * Reads the last messages of subjects, and tells a missing message from one that the broker cannot read. Most reads
 * answer "not found" to both. `multi_last` looks the subjects up in the stream's index first, and so can prove absence.
 */
import type { Refused } from '../../ports.ts';
import type { GatedBroker } from '../connection/gated-broker.ts';
import { collect, type Single } from './direct-get.ts';

/** Subjects in one request. The broker allows 1024. */
export const SUBJECTS_PER_REQUEST = 512;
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

/**
 * An outcome for each of at most `SUBJECTS_PER_REQUEST` subjects. A damaged message does not hide the others.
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

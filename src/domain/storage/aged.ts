/** The record in CHAT's metadata of what `--retain` has removed. A read of the history cannot tell that from the posts that are left. */
import { z } from 'zod';
import { readJson, shaped } from '../wire/message.ts';

export const AGED_METADATA = 'plane3-aged';

const lastAgedSchema = z.object({ seq: z.int().min(1), storedAt: z.number() });
/** The newest post that `--retain` has removed. */
export type LastAged = z.infer<typeof lastAgedSchema>;

type Metadata = Readonly<Record<string, string>>;

/**
 * Undefined if `--retain` has removed nothing. The record is written before the posts are removed, so it counts only up to the
 * first post that CHAT still has.
 */
export function lastAgedIn(metadata: Metadata, firstSeq: number): LastAged | undefined {
  const last = shaped(lastAgedSchema, readJson(new TextEncoder().encode(metadata[AGED_METADATA] ?? '')));
  return last && { ...last, seq: Math.min(last.seq, firstSeq - 1) };
}

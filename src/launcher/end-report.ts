/**
 * A launched process reports why it ended to its launcher: one line of JSON on file descriptor 3.
 * The log would not do, because several processes share it.
 */
import { writeSync } from 'node:fs';
import { z } from 'zod';

const END_DESCRIPTOR = 3;

export const endSchema = z.object({ end: z.string(), message: z.string() });

export function reportEnd(end: z.infer<typeof endSchema>): void {
  try {
    writeSync(END_DESCRIPTOR, `${JSON.stringify({ end: end.end, message: end.message })}\n`);
  } catch {
    // There is no launcher, or it is gone. The reason is also in the log.
  }
}

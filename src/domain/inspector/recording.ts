/**
 * Format of a recording: JSON lines. The first line is the head, followed by one line for each step of each machine, in
 * order. It contains only shown fields (`domain/shown`), so no message bodies and no tokens.
 */
import { z } from 'zod';

/** The form that is written now. The first two forms have no number in their head. */
export const RECORDING_FORM = 3;
/** Today's names of machines that earlier recordings know by another. */
export const RENAMED_MACHINES: ReadonlyMap<string, string> = new Map([
  ['shared-lane', 'hand-off'],
  ['inventory', 'scan'],
]);

const eventSchema = z.looseObject({ type: z.string() });
export const headSchema = z.object({
  v: z.literal(1),
  form: z.number().optional(),
  process: z.string(),
  space: z.string(),
  /** Milliseconds since the epoch. */
  at: z.number(),
});
export const stepSchema = z.object({
  /** Identifies the actor within the recording. */
  actor: z.string(),
  /**
   * Only in an actor's first step: name in the catalogue, and id under its parent. Its event is `xstate.init` with
   * input.
   */
  machine: z.string().optional(),
  id: z.string().optional(),
  at: z.number(),
  on: eventSchema,
  /** Paths of the leaf states that are active afterwards. */
  to: z.array(z.string()),
  /** Children that were started. */
  asked: z.array(z.string()).optional(),
  /** Types of the events that were sent to others. */
  said: z.array(z.string()).optional(),
});
export type RecordingHead = z.infer<typeof headSchema>;
export type RecordedStep = z.infer<typeof stepSchema>;

/** What an MCP server and its `cotal session` tell each other during a tool call. */
import { z } from 'zod';

/** A direct post that the model has sent. `to` is the recipient's name, without its owner. */
const sentJobSchema = z.object({ id: z.string(), to: z.string() });
export type SentJob = z.infer<typeof sentJobSchema>;

export const endedJobSchema = sentJobSchema.extend({ why: z.string() });
export type EndedJob = z.infer<typeof endedJobSchema>;

export const serverNewsSchema = z.object({
  /** The model may end its turn while this job is open. */
  watch: sentJobSchema.optional(),
  /** The model learns from a tool what has become of these. */
  forget: z.array(sentJobSchema).optional(),
});
export type ServerNews = z.infer<typeof serverNewsSchema>;

export const sessionStateSchema = z.object({
  canWake: z.boolean(),
  /** Numbers the last turn that a person has stopped. Absent after that person's next prompt, or a new conversation. */
  stoppedTurn: z.number().optional(),
  /** The watched jobs to which no reply will come. */
  ended: z.array(endedJobSchema),
  /** Whether a job of `forget` was watched. */
  wasWatched: z.boolean(),
});
export type SessionState = z.infer<typeof sessionStateSchema>;

/** Operations that tell a sender about its posts, and about the room for more. */
import { z } from 'zod';
import { channelSchema } from '../../names.ts';

/** `refusal`: why waiting for room does not help. */
const roomSchema = z.object({ fits: z.boolean(), refusal: z.string().optional() });

export const postingOps = {
  /** For how many agents a post of the caller is copied, and which of its mentions are not among them. */
  postRecipients: {
    readsStore: true,
    args: z.strictObject({ channel: channelSchema, seq: z.int().min(1) }),
    data: z.object({
      count: z.int().min(0),
      class: z.enum(['durable', 'live']),
      unreached: z.array(z.string()),
      /** Members that are not in `count`, because they were at their quota. */
      overQuota: z.int().min(1).optional(),
    }),
  },
  /** Whether CHAT takes a message of this size now. */
  roomFor: {
    readsStore: false,
    args: z.strictObject({ bytes: z.int().min(0) }),
    data: roomSchema.extend({
      /** The answer on a channel where the caller's history is full, if there is one. */
      atHistory: roomSchema.optional(),
      /** Where the caller has reached `--history`, and how many more posts are taken there. */
      nearlyFull: z.array(z.object({ channel: z.string(), free: z.int().min(0) })).optional(),
      /** The writer has fanned out the posts up to `floor`, and has to get to `end`. */
      writer: z.object({ floor: z.int().min(0), end: z.int().min(0) }).optional(),
      /** How many more posts and bytes CHAT takes now, as far as it has a limit. */
      left: z.object({ posts: z.int().min(0).optional(), bytes: z.int().min(0).optional() }).optional(),
    }),
  },
  /** The writer has fanned out every post up to this sequence. The daemon answers from memory. */
  writerFloor: {
    readsStore: false,
    args: z.strictObject({}),
    data: z.object({ floor: z.int().min(0) }),
  },
} as const;

/** Operations on the caller's parked posts. */
import { z } from 'zod';
import { channelSchema, sequenceSchema, tokenSchema } from '../../names.ts';
import { messageSchema } from '../message.ts';
import { noteSchema } from '../parked.ts';
import { HISTORY_MAX, several } from './limits.ts';

export const parkedOps = {
  /** Keeps the post of the caller's copy, and removes the copy. `parked` is false if there is no such copy. */
  parkPost: {
    readsStore: true,
    args: z.strictObject({ copySeq: z.int().min(1), seq: sequenceSchema, ...noteSchema.shape }),
    data: z.object({ parked: z.boolean() }),
  },
  listParked: {
    readsStore: true,
    args: z.strictObject({ after: sequenceSchema.optional(), limit: z.int().min(1).max(HISTORY_MAX).optional() }),
    data: z.object({
      /** `key`: for `unparkPost`. `msg` is absent if it fits into no reply. `orphan`: a job above it has ended. */
      items: z.array(
        noteSchema.omit({ waitsFor: true }).extend({
          key: sequenceSchema,
          channel: channelSchema,
          seq: sequenceSchema,
          parkedAt: z.number(),
          msg: messageSchema.optional(),
          orphan: z.literal(true).optional(),
        }),
      ),
      after: sequenceSchema,
      more: z.boolean(),
    }),
  },
  /**
   * How many children of a parked post have ended without output, for each recipient. Those of the agents in `anew` are
   * replaced, as are the children that these agents merely confirmed, so that its next run asks them again. Without `agents`: ask again.
   */
  silentChildren: {
    readsStore: true,
    args: z.strictObject({ key: z.int().min(1), anew: several(tokenSchema).optional() }),
    data: z.object({ agents: z.array(z.object({ to: z.string(), count: z.int() })).optional() }),
  },
  /** Makes a parked post pending again, or drops it. An orphan is always dropped. `anew`: its `silentChildren` are replaced. */
  unparkPost: {
    readsStore: true,
    args: z.strictObject({ key: z.int().min(1), retry: z.boolean(), anew: z.boolean().optional() }),
    data: z.object({ found: z.boolean() }),
  },
} as const;

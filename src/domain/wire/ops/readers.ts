/** Operations with which readers, listeners and MCP servers say what they do. */
import { z } from 'zod';
import { readingSchema, reportAnswerSchema, reportSchema } from '../reports.ts';
import { holdsSchema, listenSchema, wakingListSchema } from '../sessions.ts';

export const readerOps = {
  /**
   * The caller reads, and takes `wanted` more posts: any number if it is absent, 0 at the end. `more`: copies are about to
   * be handed off, so an empty pull is not the end.
   */
  reading: {
    readsStore: false,
    args: readingSchema,
    data: z.object({ more: z.boolean() }),
  },
  /** The caller is a connected reader, and works on these posts. */
  reportReader: {
    readsStore: false,
    args: reportSchema,
    data: reportAnswerSchema,
  },
  /** For how long the daemon has served without interruption, in milliseconds. It answers from memory. */
  servedFor: {
    readsStore: false,
    args: z.strictObject({}),
    data: z.object({ ms: z.number().min(0) }),
  },
  /** How many messages the running review of the caller has removed; 0 if none runs. It answers from memory. */
  reviewProgress: {
    readsStore: false,
    args: z.strictObject({}),
    data: z.object({ removed: z.int().min(0) }),
  },
  /** The newest pending posts that are addressed to the caller and may wake it. */
  listWaking: {
    readsStore: true,
    args: z.strictObject({}),
    data: wakingListSchema,
  },
  /** The caller has a listener. The answer comes when `listWaking` may have changed, or else after `waitMs`. */
  listen: {
    readsStore: true,
    args: listenSchema,
    data: z.object({ changed: z.boolean() }),
  },
  reportHolds: {
    readsStore: true,
    args: holdsSchema,
    data: z.object({ noted: z.literal(true) }),
  },
} as const;

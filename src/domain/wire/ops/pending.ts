/** Operations that show, check and confirm the caller's pending posts. */
import { z } from 'zod';
import { channelSchema, sequenceSchema } from '../../names.ts';
import { messageSchema } from '../message.ts';
import { shortfallSchema } from '../rows.ts';
import { wordSchema } from '../sessions.ts';
import { threadSchema } from './history.ts';
import { HISTORY_MAX, several } from './limits.ts';

export const owedSchema = z.object({
  /** Entries that are neither confirmed nor given up, including those that were handed off. */
  pending: z.int().min(0),
  handedOff: z.int().min(0),
  oldestAgeMs: z.number().min(0).nullable(),
  givenUp: z.int().min(0),
  /** The member has read a whole window of copies and not confirmed them, so it gets no later post. */
  blocked: z.literal(true).optional(),
  shortfall: shortfallSchema.optional(),
  /** The member has not yet confirmed all that was pending when it last missed a post. */
  behind: z.literal(true).optional(),
});

export const byChannelSchema = z.object({
  /** The fullest first. */
  channels: z.array(z.object({ channel: channelSchema, pending: z.int().min(1) })),
  /** So many further channels fit into no reply. */
  omitted: z.int().min(0),
  /** The sequence of the newest post in the history. */
  lastSeq: sequenceSchema,
});

/** A pending post, with the `key` of its entry in INBOX. */
const entryNameSchema = z.strictObject({ key: z.int().min(1), channel: channelSchema, seq: sequenceSchema });
export type EntryName = z.infer<typeof entryNameSchema>;

/**
 * `cancelled`: it is absent, and this daemon remembers that its sender took it back. `other-epoch`: the store was restored or
 * rebuilt since, so the post may be pending under another key.
 */
const entryStateSchema = z.enum(['pending', 'absent', 'cancelled', 'other-epoch']);
export type EntryState = z.infer<typeof entryStateSchema>;

/** The daemon may not yet have fanned out all posts that were stored before the request. It checks that only if it finds none. */
const daemonBehind = z.literal(true).optional();

export const pendingOps = {
  pendingCount: {
    readsStore: true,
    args: z.strictObject({}),
    /** `nearQuota`: three quarters of the caller's quota are pending. */
    data: owedSchema.extend({ nearQuota: z.literal(true).optional(), daemonBehind }),
  },
  /** A page of the caller's pending posts, oldest first. Nothing is delivered. `keys`: each has a `key` for `confirmPosts`. */
  peekPending: {
    readsStore: true,
    args: z.strictObject({
      after: sequenceSchema.optional(),
      limit: z.int().min(1).max(HISTORY_MAX).optional(),
      keys: z.boolean().optional(),
    }),
    data: z.object({
      /** `delivered`: a reader has had the post, and holds it, has put it off, or has returned it. */
      items: z.array(
        z.object({ key: sequenceSchema.optional(), seq: sequenceSchema, msg: messageSchema, delivered: z.boolean() }),
      ),
      /** Where the next page begins. A page may be empty although there are `more`. */
      after: sequenceSchema,
      more: z.boolean(),
      /** A post that fits into no reply. */
      omitted: z.array(z.object({ seq: sequenceSchema, bytes: z.int() })).optional(),
      daemonBehind,
    }),
  },
  pendingByChannel: {
    readsStore: true,
    args: z.strictObject({}),
    data: byChannelSchema,
  },
  /**
   * As `peekPending`, but only posts that are addressed to the caller, and that no reader holds. With `holder`, the posts of the
   * answer are held as by `reportHolds`. `replyTo`: only replies to the post with this `shortId`.
   */
  peekAddressed: {
    readsStore: true,
    args: z.strictObject({
      after: sequenceSchema.optional(),
      limit: z.int().min(0).max(HISTORY_MAX).optional(),
      holder: wordSchema.optional(),
      replyTo: wordSchema.optional(),
    }),
    data: threadSchema.extend({
      /** `key`: for `confirmPosts`. */
      items: z.array(
        z.object({ key: sequenceSchema, seq: sequenceSchema, msg: messageSchema, delivered: z.boolean() }),
      ),
      /** At least so many addressed posts are pending from the beginning of this page on, including held ones. */
      count: z.int().min(0),
      /** There are no others. */
      counted: z.boolean(),
      daemonBehind,
    }),
  },
  /** Whether the caller's copy is still there, and it may still read the post. */
  checkCopy: {
    readsStore: true,
    args: z.strictObject({ copySeq: z.int().min(1), seq: sequenceSchema }),
    data: z.object({ pending: z.boolean() }),
  },
  /** The same for several copies. */
  checkCopies: {
    readsStore: true,
    args: z.strictObject({ copies: several(z.strictObject({ copySeq: z.int().min(1), seq: sequenceSchema })) }),
    data: z.object({ pending: z.array(z.boolean()) }),
  },
  /** Whether these posts are still pending for the caller, with or without a copy, and it may still read them. */
  checkPosts: {
    readsStore: true,
    args: z.strictObject({ posts: z.array(entryNameSchema).max(HISTORY_MAX) }),
    data: z.object({ states: z.array(entryStateSchema) }),
  },
  /** Settles the caller's entry of this post, as an acknowledgement would. `again`: it may get one in a moment. */
  confirmPost: {
    readsStore: true,
    args: z.strictObject({ seq: sequenceSchema }),
    data: z.object({ again: z.boolean() }),
  },
  /**
   * Settles posts that a peek has shown. One that is no longer pending counts as confirmed. `unread`: a post that a reader has
   * had stays, and `states` says of each post whether this request has confirmed it.
   */
  confirmPosts: {
    readsStore: true,
    args: z.strictObject({
      posts: z.array(entryNameSchema).max(HISTORY_MAX),
      unread: z.boolean().optional(),
    }),
    data: z.object({
      confirmed: z.literal(true),
      states: z.array(z.enum(['confirmed', 'delivered', 'absent'])).optional(),
    }),
  },
  /**
   * Settles a page of the caller's pending posts on a channel, up to the sequence `upTo`. Those that are addressed to it, or
   * that a reader has had, are `kept`. While there are `more`, go on with the `after` and `upTo` of the answer.
   */
  skipPosts: {
    readsStore: true,
    args: z.strictObject({ channel: channelSchema, upTo: sequenceSchema, after: sequenceSchema.optional() }),
    data: z.object({
      skipped: z.int().min(0),
      kept: z.int().min(0),
      upTo: sequenceSchema,
      after: sequenceSchema,
      more: z.boolean(),
    }),
  },
} as const;

/**
 * The control rails of the daemon. A request is `{op, args, from}`, a reply `{ok, data?, error?}`. Unknown operations
 * and arguments are refused by name. A reply above the connection's `max_payload` is replaced by a refusal with its
 * size.
 */
import { z } from 'zod';
import { describeError, Plane3Error } from '../errors/catalogue.ts';
import { storeIdentitySchema } from '../manager/store-proof.ts';
import {
  channelSchema,
  patternSchema,
  principalSchema,
  readMember,
  sequenceSchema,
  tokenSchema,
  uidSchema,
} from '../names.ts';
import { unkeptSchema } from './kept.ts';
import { childIdSchema, jobKeySchema } from './link.ts';
import { firstIssue, messageSchema } from './message.ts';
import { noteSchema } from './parked.ts';
import {
  attendanceSchema,
  listeningAgentSchema,
  pausedWorkerSchema,
  readingSchema,
  reportAnswerSchema,
  reportSchema,
  stalledWorkerSchema,
} from './reports.ts';
import { floorRowSchema, memberRowSchema, shortfallSchema } from './rows.ts';
import { holdsSchema, listenSchema, wakingListSchema, wordSchema } from './sessions.ts';
import type { RailName } from './subjects.ts';

export const requestSchema = z.looseObject({
  op: z.string(),
  args: z.unknown().optional(),
  from: z.looseObject({ id: z.string(), name: z.string() }).optional(),
  /** True if the sender announces its reads with `reading`. */
  announces: z.unknown().optional(),
  /** How many milliseconds the sender waits for the answer. */
  waitsMs: z.unknown().optional(),
  /** The epoch of the store in which the sender has learnt the sequences in `args` (`epoch.ts`). */
  epoch: z.int().optional(),
});

/** An announced read counts for this long. */
export const READING_MS = 30_000;

/**
 * What a request on `ctl.delivery` says about the client that reads for the agent. A mere look with our own client, as an
 * operator takes it, says nothing.
 */
export function clientOf(body: unknown): 'announcing' | 'other' | undefined {
  const { op, args, announces } = requestSchema.safeParse(body).data ?? {};
  const isReading = op === 'reading' || (op === 'reportReader' && 'reading' in Object(args));
  if (isReading || (op === 'durableJoin' && announces === true)) return 'announcing';
  return op === undefined || announces === true ? undefined : 'other';
}

export const replySchema = z.looseObject({
  ok: z.boolean(),
  data: z.unknown().optional(),
  epoch: z.int().optional(),
  error: z.looseObject({ code: z.string(), message: z.string() }).optional(),
});
export type RailReply = ({ ok: true; data: unknown } | { ok: false; error: { code: string; message: string } }) & {
  epoch?: number | undefined;
};

export const HISTORY_DEFAULT = 100;
export const HISTORY_MAX = 200;
/** Characters of a text that is searched for. */
export const SEARCH_MAX = 200;
/** The broker counts nanoseconds in 64 bits, which last until 2262. */
export const LAST_TIME = Date.UTC(2262, 0);
/** Bytes reserved for a reply around its items. */
export const REPLY_FRAME = 1_024;
/** Largest request of an agent, in bytes. The daemon holds it in memory until it has answered. */
export const REQUEST_MAX = 65_536;
const EVICTION_MAX = 256;
export const OWED_MAX = 256;
/** `refusal`: why waiting for room does not help. */
const roomSchema = z.object({ fits: z.boolean(), refusal: z.string().optional() });
export const DROP_MAX = 1_000;

const owedSchema = z.object({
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

/** Posts or ids that one request may name. */
export const NAMED_MAX = 1_000;
const several = <T extends z.ZodType>(schema: T) => z.array(schema).min(1).max(NAMED_MAX);

/**
 * What the daemon's record says of a post. `unknown`: ask again. `absent`: it is neither pending nor parked, which proves
 * nothing, because a reader may confirm first and reply later. `gone`: it was missed at a `quota`, its `recipient` was
 * retired or has left, it was `removed` from both history and record, or this daemon has `cancelled` it.
 */
const postStateSchema = z.object({
  state: z.enum(['unknown', 'pending', 'parked', 'absent', 'gone']),
  /** Of a pending post, as in `peekPending`. */
  delivered: z.boolean().optional(),
  /** A reader has reported that it has worked on the pending post for so long, or that it has `returned` it. */
  runningMs: z.int().optional(),
  returned: z.literal(true).optional(),
  /** The reader waits, and runs the post again in so many milliseconds. */
  nextRunMs: z.int().optional(),
  /** The run has reported its progress. The `note` is there only if it was asked for, and fits into the answer. */
  hasNote: z.literal(true).optional(),
  note: z.string().optional(),
  /** Of a pending post: the recipient's connected readers, if that is known. */
  readers: attendanceSchema.shape.readers,
  /** Of a pending post: the recipient has a listener. */
  listening: attendanceSchema.shape.listening,
  /** Of a pending post: a worker of the recipient pauses for so many more milliseconds. */
  pausedMs: z.int().optional(),
  /** Of the run that has parked it. */
  exitCode: z.int().optional(),
  why: z.enum(['quota', 'recipient', 'removed', 'cancelled']).optional(),
});
export type PostState = z.infer<typeof postStateSchema>;
const statesSchema = z.object({ states: z.array(postStateSchema) });

/** A pending post, with the `key` of its entry in INBOX. */
const entryNameSchema = z.strictObject({ key: z.int().min(1), channel: channelSchema, seq: sequenceSchema });
export type EntryName = z.infer<typeof entryNameSchema>;

/** `other-epoch`: the store was restored or rebuilt since, so the post may be pending under another key. */
const entryStateSchema = z.enum(['pending', 'absent', 'other-epoch']);
export type EntryState = z.infer<typeof entryStateSchema>;

/** `wanted`: the job and all jobs above it are pending or parked. `unknown`: ask again. */
const standingSchema = z.enum(['wanted', 'unwanted', 'unknown']);
export type JobStanding = z.infer<typeof standingSchema>;

const admissionSchema = z.discriminatedUnion('state', [
  /** `unwanted`: its parent has ended. `new`: it was never asked. `none`: the parent has no such child. */
  z.object({ state: z.enum(['unwanted', 'new', 'none']) }),
  /** The latest child with this stem. With `seq` it was asked; without, it may have been. */
  z.object({
    state: z.literal('known'),
    number: z.int().min(1),
    seq: sequenceSchema.optional(),
    to: principalSchema.optional(),
  }),
  /** Only a daemon of 0.9.0 refuses a child. */
  z.object({ state: z.literal('full'), bound: z.enum(['job', 'agent']) }),
]);
export type Admission = z.infer<typeof admissionSchema>;

const timeSchema = z.int().min(0).max(LAST_TIME);
/** A part of the history: after < seq < before, and stored before `until`. */
const rangeSchema = z.object({ after: sequenceSchema, before: sequenceSchema, until: timeSchema }).partial();

const threadSchema = z.object({
  items: z.array(z.object({ seq: sequenceSchema, msg: messageSchema })),
  /** Where the next page begins. A page may be empty although there are `more`. */
  after: sequenceSchema,
  more: z.boolean(),
  /** A post that fits into no reply. */
  omitted: z.array(z.object({ seq: sequenceSchema, bytes: z.int() })).optional(),
});

const byChannelSchema = z.object({
  /** The fullest first. */
  channels: z.array(z.object({ channel: channelSchema, pending: z.int().min(1) })),
  /** So many further channels fit into no reply. */
  omitted: z.int().min(0),
  /** The sequence of the newest post in the history. */
  lastSeq: sequenceSchema,
});

/** Arguments and answers of the operations that every agent may use for itself. */
export const deliveryOps = {
  durableJoin: {
    args: z.strictObject({ channel: channelSchema }),
    data: z.object({
      durable: z.boolean(),
      generation: z.int().min(1).optional(),
      lifecycleUid: uidSchema.optional(),
      joinCursor: sequenceSchema.optional(),
      reason: z.string().optional(),
      shortfall: shortfallSchema.optional(),
    }),
  },
  durableLeave: {
    args: z.strictObject({ channel: channelSchema, generation: z.int().min(1), lifecycleUid: uidSchema }),
    data: z.object({ left: z.boolean(), dropped: z.int().min(0), reason: z.string().optional() }),
  },
  /**
   * With `after`, a page: the memberships whose channel sorts after it, as many as fit into a reply. With `channels`, only
   * the memberships of those.
   */
  listMemberships: {
    args: z.strictObject({
      lifecycleUid: uidSchema,
      after: z.string().optional(),
      channels: several(channelSchema).optional(),
    }),
    /**
     * `unreadable`: channels of which it is not known whether the agent is a member. `ageMs`: time since `updatedAt`, by
     * the daemon's clock; a daemon of an earlier version does not say.
     */
    data: z.object({
      memberships: z.array(memberRowSchema.extend({ ageMs: z.number().optional() })),
      unreadable: z.array(channelSchema).optional(),
      more: z.boolean().optional(),
    }),
  },
  /**
   * A page of the posts that match. With `after` or `since` it has the first ones, and otherwise the last. `below`: only
   * replies to these ids, and the replies below those. A daemon before 0.10.0 knows only a single `channel` and `limit`.
   * Since 0.11.0, `ids`: only posts with these ids. `bothSides`: of a direct channel, also the other side of its conversations.
   */
  readHistory: {
    args: z.strictObject({
      channel: patternSchema,
      limit: z.int().min(1).max(HISTORY_MAX).optional(),
      ...rangeSchema.shape,
      since: timeSchema.optional(),
      from: z.union([tokenSchema, principalSchema]).optional(),
      search: z.string().min(1).max(SEARCH_MAX).optional(),
      below: several(z.string()).optional(),
      ids: several(z.string()).optional(),
      bothSides: z.boolean().optional(),
    }),
    /** `complete`: false if posts were left out to fit the payload limit. `omitted`: posts that are too large. */
    data: z.object({
      /** `storedAt`: by the broker's clock. Like `more`, it is absent if the daemon is of a release before 0.10.0. */
      items: z.array(z.object({ seq: sequenceSchema, storedAt: z.number().optional(), msg: messageSchema })),
      complete: z.boolean(),
      /** There is a further match, or there are posts that were not looked at. `next` replaces the sequences and times. */
      more: z.boolean().optional(),
      next: rangeSchema.optional(),
      /** The last post that was read, if a page that goes forwards has reached the end and that post is not in it. */
      readTo: sequenceSchema.optional(),
      omitted: z.array(z.object({ seq: sequenceSchema, bytes: z.int() })).optional(),
    }),
  },
  /** Whether a sender's limit may have removed posts that `readHistory` would give from `after` and `since` on. */
  historyTrimmed: {
    args: z.strictObject({
      channel: patternSchema,
      after: sequenceSchema.optional(),
      since: timeSchema.optional(),
      from: z.union([tokenSchema, principalSchema]).optional(),
      bothSides: z.boolean().optional(),
    }),
    data: z.object({ olderMayBeGone: z.boolean() }),
  },
  /** A page of the posts of a channel that have this id or reply to it, oldest first. */
  readThread: {
    args: z.strictObject({ channel: channelSchema, id: z.string(), after: sequenceSchema.optional() }),
    data: threadSchema,
  },
  /** The same for several ids. `pending`: from the caller's pending and parked posts and kept outcomes, in place of the history. */
  readThreads: {
    args: z.strictObject({
      channel: channelSchema,
      ids: several(z.string()),
      after: sequenceSchema.optional(),
      pending: z.boolean().optional(),
    }),
    data: threadSchema,
  },
  /** The state of each of the caller's direct posts `to` this name. That of any other sequence is as if it had no post. */
  postStates: {
    args: z.strictObject({ to: tokenSchema, seqs: several(sequenceSchema), notes: z.boolean().optional() }),
    data: statesSchema,
  },
  /** For each id, the sequence of the caller's latest pending or parked direct post, or null. None: ask again. */
  findSent: {
    args: z.strictObject({ to: tokenSchema, ids: several(z.string()) }),
    data: z.object({ seqs: z.array(sequenceSchema.nullable()).optional() }),
  },
  /**
   * Settles entries, with or without a copy, and answers with the state that each had. With `to`, it takes back the
   * caller's direct posts, also parked ones. Otherwise it confirms `replies` that the caller has heard.
   */
  settlePosts: {
    args: z
      .strictObject({
        to: tokenSchema.optional(),
        seqs: several(sequenceSchema).optional(),
        replies: several(z.strictObject({ from: principalSchema, id: z.string(), replyTo: z.string() })).optional(),
      })
      .refine(({ to, seqs, replies }) => (replies ? !to && !seqs : to && seqs), 'needs to and seqs, or replies alone'),
    data: statesSchema,
  },
  /** The agent that takes direct posts under this name. It has no `joinCursor` if it has left its channel. */
  directAddress: {
    args: z.strictObject({ name: tokenSchema }),
    data: z.object({
      agent: z
        .object({ principal: principalSchema, lifecycleUid: uidSchema, joinCursor: sequenceSchema.optional() })
        .optional(),
    }),
  },
  /**
   * The other members of the caller's channels, or of one. `others` has the first of `count` principals. `configured`: it has
   * settings.
   */
  channelMembers: {
    args: z.strictObject({ channel: channelSchema.optional() }),
    data: z.object({
      channels: z.array(
        z.object({
          channel: channelSchema,
          others: z.array(z.string()),
          count: z.int().min(0),
          configured: z.literal(true).optional(),
        }),
      ),
    }),
  },
  /** How the posts of a channel reach the caller now. It grants nothing; a client decides by it what still surfaces. */
  channelRoute: {
    args: z.strictObject({ channel: channelSchema, lifecycleUid: uidSchema }),
    data: z.object({
      route: z.enum(['copies', 'live', 'unserved', 'denied']),
      leftGeneration: z.int().optional(),
      /** The daemon is still at work on copies, the caller's or others'. That explains why a copy is late. */
      delivering: z.boolean().optional(),
    }),
  },
  /** For how many agents a post of the caller is copied, and which of its mentions are not among them. */
  postRecipients: {
    args: z.strictObject({ channel: channelSchema, seq: z.int().min(1) }),
    data: z.object({
      count: z.int().min(0),
      class: z.enum(['durable', 'live']),
      unreached: z.array(z.string()),
      /** Members that are not in `count`, because they were at their quota. */
      overQuota: z.int().min(1).optional(),
    }),
  },
  /**
   * The caller reads, and takes `wanted` more posts: any number if it is absent, 0 at the end. `more`: copies are about to
   * be handed off, so an empty pull is not the end.
   */
  reading: {
    args: readingSchema,
    data: z.object({ more: z.boolean() }),
  },
  /** The caller is a connected reader, and works on these posts. */
  reportReader: { args: reportSchema, data: reportAnswerSchema },
  /** Whether CHAT takes a message of this size now. */
  roomFor: {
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
  writerFloor: { args: z.strictObject({}), data: z.object({ floor: z.int().min(0) }) },
  /** For how long the daemon has served without interruption, in milliseconds. It answers from memory. */
  servedFor: { args: z.strictObject({}), data: z.object({ ms: z.number().min(0) }) },
  pendingCount: {
    args: z.strictObject({}),
    data: owedSchema,
  },
  /** A page of the caller's pending posts, oldest first. Nothing is delivered. `keys`: each has a `key` for `confirmPosts`. */
  peekPending: {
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
    }),
  },
  pendingByChannel: { args: z.strictObject({}), data: byChannelSchema },
  /** The newest pending posts that are addressed to the caller and may wake it. */
  listWaking: { args: z.strictObject({}), data: wakingListSchema },
  /** The caller has a listener. The answer comes when `listWaking` may have changed, or else after `waitMs`. */
  listen: { args: listenSchema, data: z.object({ changed: z.boolean() }) },
  reportHolds: { args: holdsSchema, data: z.object({ noted: z.literal(true) }) },
  /**
   * As `peekPending`, but only posts that are addressed to the caller, and that no reader holds. With `holder`, the posts of the
   * answer are held as by `reportHolds`. `replyTo`: only replies to the post with this `shortId`.
   */
  peekAddressed: {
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
    }),
  },
  /** Whether the caller's copy is still there, and it may still read the post. */
  checkCopy: {
    args: z.strictObject({ copySeq: z.int().min(1), seq: sequenceSchema }),
    data: z.object({ pending: z.boolean() }),
  },
  /** The same for several copies. */
  checkCopies: {
    args: z.strictObject({ copies: several(z.strictObject({ copySeq: z.int().min(1), seq: sequenceSchema })) }),
    data: z.object({ pending: z.array(z.boolean()) }),
  },
  /** Whether these posts are still pending for the caller, with or without a copy, and it may still read them. */
  checkPosts: {
    args: z.strictObject({ posts: z.array(entryNameSchema).max(HISTORY_MAX) }),
    data: z.object({ states: z.array(entryStateSchema) }),
  },
  /** Whether the caller's jobs are still wanted. It removes the pending orphans among them, and above them. */
  checkJobs: {
    args: z.strictObject({ jobs: several(jobKeySchema.strict()) }),
    data: z.object({ standings: z.array(standingSchema) }),
  },
  /** `checkCopies` and `checkJobs` at once: a child is `wanted` only if its copy is pending too. */
  checkChildren: {
    args: z.strictObject({ children: several(jobKeySchema.extend({ copySeq: z.int().min(1) }).strict()) }),
    data: z.object({ standings: z.array(standingSchema) }),
  },
  /** Checks the parents as `checkJobs` does, and keeps a place for the outcome of each child, unless `onlyKnown` is set. */
  admitChildren: {
    args: z.strictObject({
      children: several(
        z.strictObject({ parent: jobKeySchema.strict(), id: childIdSchema, onlyKnown: z.boolean().optional() }),
      ),
    }),
    data: z.object({ admissions: z.array(admissionSchema) }),
  },
  /** Settles the caller's entry of this post, as an acknowledgement would. `again`: it may get one in a moment. */
  confirmPost: {
    args: z.strictObject({ seq: sequenceSchema }),
    data: z.object({ again: z.boolean() }),
  },
  /**
   * Settles posts that a peek has shown. One that is no longer pending counts as confirmed. `unread`: a post that a reader has
   * had stays, and `states` says of each post whether this request has confirmed it.
   */
  confirmPosts: {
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
    args: z.strictObject({ channel: channelSchema, upTo: sequenceSchema, after: sequenceSchema.optional() }),
    data: z.object({
      skipped: z.int().min(0),
      kept: z.int().min(0),
      upTo: sequenceSchema,
      after: sequenceSchema,
      more: z.boolean(),
    }),
  },
  /** Keeps the post of the caller's copy, and removes the copy. `parked` is false if there is no such copy. */
  parkPost: {
    args: z.strictObject({ copySeq: z.int().min(1), seq: sequenceSchema, ...noteSchema.shape }),
    data: z.object({ parked: z.boolean() }),
  },
  listParked: {
    args: z.strictObject({ after: sequenceSchema.optional(), limit: z.int().min(1).max(HISTORY_MAX).optional() }),
    data: z.object({
      /** `key`: for `unparkPost`. `msg` is absent if it fits into no reply. `orphan`: a job above it has ended. */
      items: z.array(
        noteSchema.extend({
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
   * replaced, so that its next run asks them again. Without `agents`: ask again.
   */
  silentChildren: {
    args: z.strictObject({ key: z.int().min(1), anew: several(tokenSchema).optional() }),
    data: z.object({ agents: z.array(z.object({ to: z.string(), count: z.int() })).optional() }),
  },
  /** Makes a parked post pending again, or drops it. An orphan is always dropped. `anew`: its `silentChildren` are replaced. */
  unparkPost: {
    args: z.strictObject({ key: z.int().min(1), retry: z.boolean(), anew: z.boolean().optional() }),
    data: z.object({ found: z.boolean() }),
  },
} as const;

const evictionResult = z.object({
  principal: principalSchema,
  kicked: z.int().min(0),
  remaining: z.int().min(0),
  verifiedGone: z.boolean(),
  scanComplete: z.boolean(),
  note: z.string().optional(),
});
export type EvictionResult = z.infer<typeof evictionResult>;

const openRequestSchema = z.object({
  id: z.string(),
  from: z.string(),
  to: principalSchema,
  channel: channelSchema,
  seq: sequenceSchema,
  ts: z.number(),
  record: postStateSchema,
  /** How many jobs below it are pending or parked. */
  open: z.int(),
  /** With `kept`: the bytes of the outcomes that it and those jobs have. */
  keptBytes: z.int().optional(),
  unkept: unkeptSchema.optional(),
});

/** Arguments and answers of the operations for managers. */
export const adminOps = {
  reloadCreds: {
    args: z.strictObject({ expected: z.string().regex(/^[0-9a-f]{64}$/, 'not a SHA-256 in lower-case hex') }),
    data: z.object({ adopted: z.boolean(), fingerprint: z.string() }),
  },
  reloadStoreIdentity: {
    args: z.strictObject({ challenge: z.string().min(16).max(256) }),
    data: z.object({
      identity: storeIdentitySchema,
      challenge: z.string(),
      incarnation: z.string(),
      signature: z.string(),
    }),
  },
  evictPrincipals: {
    args: z.strictObject({ principals: z.array(principalSchema).min(1).max(EVICTION_MAX) }),
    data: z.object({ results: z.array(evictionResult) }),
  },
  principalLiveness: {
    args: z.strictObject({ principal: principalSchema }),
    data: z.object({ liveness: z.enum(['live', 'gone', 'unknown']), note: z.string().optional() }),
  },
  reauthorize: {
    args: z.strictObject({ principal: principalSchema, lifecycleUid: uidSchema }),
    data: z.object({ withdrawn: z.int().min(0), removed: z.int().min(0) }),
  },
  /**
   * Removes entries of one member and channel, after their copies: all up to the sequence `upTo`, and `entries`, each
   * named with the sequence of its post. `copies`: further sequences of DLV. `erase`: overwrites the bytes of those that
   * are named. Added by plane3.
   */
  dropEntries: {
    args: z.strictObject({
      member: z.string().refine((key) => readMember(key) !== undefined, 'not owner.actor.uid'),
      channel: channelSchema,
      upTo: sequenceSchema,
      entries: z.array(z.tuple([sequenceSchema, sequenceSchema])).max(DROP_MAX),
      copies: z.array(sequenceSchema).max(DROP_MAX),
      erase: z.boolean(),
    }),
    data: z.object({ dropped: z.literal(true) }),
  },
  /** Answers once the writer uses this revision of the channel row. Added by plane3. */
  channelSeen: {
    args: z.strictObject({ channel: z.string(), revision: sequenceSchema }),
    data: z.object({ seen: z.literal(true), class: z.enum(['durable', 'live']) }),
  },
  /** Has the daemon look for entries of this principal that another process stored. Added by plane3. */
  handOff: {
    args: z.strictObject({ principal: principalSchema }),
    data: z.object({ asked: z.literal(true) }),
  },
  /** Pending entries of one principal, or of up to `limit` members whose key is above `after`. Added by plane3. */
  owed: {
    args: z.strictObject({
      principal: principalSchema.optional(),
      after: z.string().optional(),
      limit: z.int().min(1).max(OWED_MAX).optional(),
    }),
    data: z.object({
      members: z.array(
        owedSchema.extend({ member: z.string(), parked: z.int().min(1).optional(), ...attendanceSchema.shape }),
      ),
      more: z.boolean(),
      /** Posts of the whole space that retention removed before they were copied. */
      discarded: floorRowSchema.shape.discarded,
      /** Messages of the whole space that were no valid posts. A daemon of an earlier version does not say. */
      invalid: floorRowSchema.shape.invalid,
      /** Workers of the whole space that cannot settle a post. A daemon before 0.7.0 does not say. */
      stalled: z.array(stalledWorkerSchema).optional(),
      /** Workers of the whole space that pause. A daemon before 0.9.0 does not say. */
      paused: z.array(pausedWorkerSchema).optional(),
      /** The first agents of the whole space that have a listener, and their number. A daemon before 0.11.0 does not say. */
      listeners: z.object({ agents: z.array(listeningAgentSchema), count: z.int().min(0) }).optional(),
    }),
  },
  /**
   * As `pendingByChannel`. The `sender` has most `posts` of the `of` on the first channel, judged by `sampled` of them. A daemon
   * before 0.11.0 gives no `sampled`, and counts only the oldest `of`. Added by plane3.
   */
  backlogOf: {
    args: z.strictObject({ principal: principalSchema }),
    data: byChannelSchema.extend({
      sender: z.object({ principal: z.string(), posts: z.int(), of: z.int(), sampled: z.int().optional() }).optional(),
    }),
  },
  /** A page of the members for whom a post is pending or parked. `channel`: of that post in the history. Added by plane3. */
  pendingFor: {
    args: z.strictObject({ seq: z.int().min(1), after: z.string().optional() }),
    data: z.object({
      members: z.array(
        z.object({
          member: z.string(),
          channel: channelSchema,
          state: z.enum(['pending', 'parked']),
          delivered: z.boolean().optional(),
        }),
      ),
      channel: channelSchema.optional(),
      after: z.string(),
      more: z.boolean(),
    }),
  },
  /**
   * A page of the direct posts that have one of these ids, reply to it or are its children. `pending`: from what agents that
   * take direct posts have pending or parked, in place of the history. All ids are as `shortId` makes them. Added by plane3.
   */
  findJobs: {
    args: z.strictObject({
      ids: several(z.string()),
      after: sequenceSchema.optional(),
      pending: z.boolean().optional(),
      /** With `pending`: if those agents have nothing, the others are searched until one has something. */
      others: z.boolean().optional(),
    }),
    data: z.object({
      items: z.array(
        z.object({
          /** The principal that has the post pending or parked; in the history, the name of its recipient. */
          to: z.string(),
          seq: sequenceSchema,
          /** Without its parts. */
          msg: messageSchema,
          record: postStateSchema,
          /** Of a pending post: how many its agent has. */
          backlog: z.int().optional(),
          /** Of a pending or parked post: how many children the daemon has rows of, and why it keeps not all outcomes. */
          asked: z.int().optional(),
          unkept: unkeptSchema.optional(),
          /** Of a parked post, as in `listParked`. */
          key: sequenceSchema.optional(),
          reason: z.string().optional(),
          silentChildren: noteSchema.shape.silentChildren,
          orphan: z.literal(true).optional(),
        }),
      ),
      after: sequenceSchema,
      more: z.boolean(),
    }),
  },
  /**
   * The oldest pending or parked jobs that are nobody's children. With `kept`, those whose outcomes take most room: of `all`,
   * or of those that have `unkept` ones. Without a `list`: ask again. Added by plane3.
   */
  listRequests: {
    args: z.strictObject({ limit: z.int().min(1).max(NAMED_MAX), kept: z.enum(['all', 'unkept']).optional() }),
    data: z.object({
      /** `omitted`: further requests. `others`: the posts of agents that take no direct posts, which are not looked at. */
      list: z.object({ requests: z.array(openRequestSchema), omitted: z.int(), others: z.int() }).optional(),
    }),
  },
  /** What the readers of these agents have reported, in the same order. Added by plane3. */
  readersOf: {
    args: z.strictObject({ principals: z.array(principalSchema).max(OWED_MAX) }),
    data: z.object({ agents: z.array(attendanceSchema) }),
  },
} as const;

export type DeliveryOp = keyof typeof deliveryOps;
export type AdminOp = keyof typeof adminOps;
export type ArgsOf<O extends DeliveryOp | AdminOp> = O extends DeliveryOp
  ? z.infer<(typeof deliveryOps)[O]['args']>
  : O extends AdminOp
    ? z.infer<(typeof adminOps)[O]['args']>
    : never;
export type DataOf<O extends DeliveryOp | AdminOp> = O extends DeliveryOp
  ? z.infer<(typeof deliveryOps)[O]['data']>
  : O extends AdminOp
    ? z.infer<(typeof adminOps)[O]['data']>
    : never;

/** Operations of agents that read posts from the store, so that their cost grows with the size of the posts. */
const STORE_READS: readonly DeliveryOp[] = [
  'readHistory',
  'historyTrimmed',
  'readThread',
  'readThreads',
  'postStates',
  'findSent',
  'settlePosts',
  'postRecipients',
  'pendingCount',
  'pendingByChannel',
  'peekPending',
  'peekAddressed',
  'listWaking',
  'listen',
  'reportHolds',
  'checkCopy',
  'checkCopies',
  'checkPosts',
  'checkJobs',
  'checkChildren',
  'admitChildren',
  'confirmPost',
  'confirmPosts',
  'skipPosts',
  'parkPost',
  'listParked',
  'silentChildren',
  'unparkPost',
];

/** The operation of a request that was not checked yet, if it is such a read. */
export function storeReadOf(body: unknown): DeliveryOp | undefined {
  return STORE_READS.find((op) => op === (body as { op?: unknown } | null | undefined)?.op);
}

export type ParsedRequest =
  | { kind: 'request'; op: DeliveryOp | AdminOp; args: never }
  | { kind: 'refused'; error: Plane3Error };

/** Reads a request of a rail. `body` is the parsed JSON; undefined if it was not valid. */
export function readRequest(rail: RailName, principal: string, body: unknown, epoch = 0): ParsedRequest {
  const request = requestSchema.safeParse(body);
  if (!request.success)
    return refused('rail.bad-args', { op: 'request', reason: 'not a JSON object with op and args' });
  const { op, args, from } = request.data;
  if (from !== undefined && from.id !== principal) {
    return refused('rail.bad-args', { op, reason: `from.id is "${from.id}", but the subject says ${principal}` });
  }
  const ops: Record<string, { args: z.ZodType }> = rail === 'delivery' ? deliveryOps : adminOps;
  const known = Object.hasOwn(ops, op) ? ops[op] : undefined;
  if (known === undefined) return refused('rail.unknown-op', { op, rail: `ctl.${rail}` });
  const parsed = known.args.safeParse(args ?? {});
  if (!parsed.success) return refused('rail.bad-args', { op, reason: firstIssue(parsed.error) });
  if ((request.data.epoch ?? epoch) !== epoch) return refused('rail.other-epoch', {});
  return { kind: 'request', op: op as DeliveryOp | AdminOp, args: parsed.data as never };
}

const refused = <C extends 'rail.bad-args' | 'rail.unknown-op' | 'rail.other-epoch'>(
  code: C,
  facts: ConstructorParameters<typeof Plane3Error<C>>[1],
): ParsedRequest => ({ kind: 'refused', error: new Plane3Error(code, facts) as unknown as Plane3Error });

const encoder = new TextEncoder();

/** Encodes a reply. If it is too large for the broker, a refusal with its size in bytes is returned instead. */
export function encodeReply(op: string, reply: RailReply, maxPayload: number): Uint8Array {
  const bytes = encoder.encode(JSON.stringify(reply));
  if (bytes.length <= maxPayload) return bytes;
  const error = new Plane3Error('rail.too-large', { op, bytes: bytes.length, limit: maxPayload });
  return encoder.encode(
    JSON.stringify({ ok: false, error: { ...describeError(error), bytes: bytes.length, limit: maxPayload } }),
  );
}

/**
 * The histories of a fault run: what every party did and saw, one JSON object per line. Times (`at`) are wall-clock
 * milliseconds of one machine; for stored messages they are the broker's. The checker reads nothing else.
 */
import { z } from 'zod';

const agentRecord = { at: z.number(), agent: z.string(), uid: z.string() };
const patterns = z.array(z.string());

/** What the run itself did. */
const director = [
  z.object({
    kind: z.literal('run'),
    at: z.number(),
    seed: z.number(),
    space: z.string(),
    replicas: z.number(),
    server: z.string(),
    /** Longest time that one effect of a daemon may take, in milliseconds. */
    effectMs: z.number(),
    leaseTtlMs: z.number(),
    brokerGoneMs: z.number(),
  }),
  /** An agent was added. `post` lists where it may post. */
  z.object({ kind: z.literal('added'), ...agentRecord, principal: z.string(), read: patterns, post: patterns }),
  /** The ACL row is about to be written, was written, and the withdrawals that it requires were confirmed. */
  z.object({ kind: z.literal('granting'), ...agentRecord, read: patterns, turn: z.number() }),
  z.object({ kind: z.literal('granted'), ...agentRecord, read: patterns, turn: z.number() }),
  z.object({ kind: z.literal('reauthorized'), ...agentRecord, turn: z.number(), withdrawn: z.number() }),
  z.object({ kind: z.literal('retiring'), ...agentRecord }),
  z.object({ kind: z.literal('retired'), ...agentRecord }),
  z.object({
    kind: z.literal('fault'),
    at: z.number(),
    no: z.number(),
    verb: z.string(),
    target: z.string(),
    /** It leaves a dead connection behind, which its target has to notice. */
    strands: z.boolean().optional(),
  }),
  z.object({ kind: z.literal('fault-over'), at: z.number(), no: z.number() }),
  z.object({ kind: z.literal('daemon'), at: z.number(), daemon: z.string(), incarnation: z.string() }),
  z.object({
    kind: z.literal('daemon-ended'),
    at: z.number(),
    daemon: z.string(),
    incarnation: z.string(),
    code: z.number().nullable(),
    signal: z.string().nullable(),
    said: z.string(),
  }),
  /** A calm stretch begins: all faults are over, and work has to resume within `boundMs`. */
  z.object({ kind: z.literal('stretch'), at: z.number(), boundMs: z.number() }),
  /** From here on there are no more faults, posts, joins, leaves or grants. */
  z.object({ kind: z.literal('calm'), at: z.number() }),
  /** The end of the run: what was still in the stores, and for whom. */
  z.object({
    kind: z.literal('drained'),
    at: z.number(),
    entries: z.number(),
    copies: z.number(),
    owed: z.array(z.string()),
  }),
] as const;

/** What the broker stored, as republished by the broker itself. */
const stored = { at: z.number(), seq: z.number() };
const placed = { member: z.string(), channel: z.string(), post: z.number(), generation: z.number() };
const broker = [
  z.object({
    kind: z.literal('post'),
    ...stored,
    channel: z.string(),
    from: z.string(),
    id: z.string(),
    mentions: z.array(z.string()),
  }),
  z.object({ kind: z.literal('entry'), ...stored, ...placed, writer: z.string() }),
  z.object({ kind: z.literal('copy'), ...stored, ...placed, writer: z.string(), entry: z.number() }),
  z.object({
    kind: z.literal('membership'),
    ...stored,
    member: z.string(),
    channel: z.string(),
    generation: z.number(),
    state: z.string(),
    joinCursor: z.number(),
    leaveCursor: z.number().optional(),
    writer: z.string(),
  }),
  /** A lease row. `incarnation` is empty if the row was deleted or has expired. */
  z.object({ kind: z.literal('lease'), ...stored, incarnation: z.string(), ready: z.boolean() }),
  /** A tombstone that replaced an ACL row. */
  z.object({ kind: z.literal('tombstone'), ...stored, member: z.string() }),
  /** These were stored while the recorder was disconnected, and could not be read afterwards. */
  z.object({ kind: z.literal('missed'), at: z.number(), stream: z.string(), from: z.number(), to: z.number() }),
] as const;

/** What an agent did and saw. `life` numbers the agent's processes. */
const agents = [
  z.object({ kind: z.literal('life'), ...agentRecord, life: z.number() }),
  /** The process has finished its post, and `close()` has returned. */
  z.object({ kind: z.literal('closed'), ...agentRecord, life: z.number() }),
  z.object({ kind: z.literal('posting'), ...agentRecord, channel: z.string(), id: z.string() }),
  z.object({
    kind: z.literal('posted'),
    ...agentRecord,
    channel: z.string(),
    id: z.string(),
    seq: z.number(),
    duplicate: z.boolean(),
    since: z.number(),
  }),
  z.object({ kind: z.literal('joining'), ...agentRecord, channel: z.string() }),
  /** The state of a membership according to the client, also when it changes by itself. */
  z.object({
    kind: z.literal('standing'),
    ...agentRecord,
    channel: z.string(),
    state: z.string(),
    generation: z.number(),
    joinCursor: z.number(),
    reason: z.string(),
  }),
  z.object({ kind: z.literal('leaving'), ...agentRecord, channel: z.string() }),
  z.object({ kind: z.literal('left'), ...agentRecord, channel: z.string(), dropped: z.number() }),
  /** A post surfaced. `asked` is when the client was asked for it. */
  z.object({
    kind: z.literal('surfaced'),
    ...agentRecord,
    life: z.number(),
    asked: z.number(),
    limit: z.number(),
    channel: z.string(),
    seq: z.number().nullable(),
    from: z.string(),
    id: z.string(),
    source: z.enum(['live', 'backfill', 'durable']),
    redelivered: z.boolean(),
  }),
  z.object({
    kind: z.literal('confirmed'),
    ...agentRecord,
    channel: z.string(),
    seq: z.number().nullable(),
    from: z.string(),
    id: z.string(),
    how: z.enum(['confirmed', 'noted', 'unanswered']),
  }),
  /** A request was refused or not answered. `since` is when it was made. */
  z.object({
    kind: z.literal('refused'),
    ...agentRecord,
    op: z.string(),
    channel: z.string(),
    code: z.string(),
    reason: z.string(),
    since: z.number(),
    /** Of a join or leave: it took as long as the agent's timeout. Histories before 0.11.0 do not say. */
    timedOut: z.boolean().optional(),
  }),
] as const;

/** What a worker or an asker did. `party` names its process. */
const crewRecord = { at: z.number(), party: z.string() };
const crew = [
  z.object({ kind: z.literal('started'), ...crewRecord, role: z.enum(['worker', 'asker']) }),
  /** The run of a job began. */
  z.object({ kind: z.literal('ran'), ...crewRecord, id: z.string() }),
  z.object({ kind: z.literal('worked'), ...crewRecord, id: z.string(), outcome: z.string() }),
  z.object({ kind: z.literal('asking'), ...crewRecord, call: z.number(), to: z.string(), question: z.string() }),
  /** A call has ended. Without an answer, it was `refused`. */
  z.object({
    kind: z.literal('asked'),
    ...crewRecord,
    call: z.number(),
    answer: z.object({ from: z.string(), text: z.string() }).optional(),
  }),
] as const;

export const recordSchema = z.discriminatedUnion('kind', [...director, ...broker, ...agents, ...crew]);
export type HistoryRecord = z.infer<typeof recordSchema>;
export type RecordOf<K extends HistoryRecord['kind']> = Extract<HistoryRecord, { kind: K }>;

/** Returns all records of one kind, ordered by time. */
export function recordsOf<K extends HistoryRecord['kind']>(history: readonly HistoryRecord[], kind: K): RecordOf<K>[] {
  return history.filter((record): record is RecordOf<K> => record.kind === kind).sort((a, b) => a.at - b.at);
}

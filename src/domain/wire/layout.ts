/**
 * The store of a space: the configuration of every stream, bucket and standing consumer. It uses the broker's field
 * names, so it can be compared with what exists. Fields that are not listed keep the broker's default and are not
 * compared.
 */

import { numbers } from '../daemon/numbers.ts';
import type { Member } from '../names.ts';
import { type Difference, describeDifference } from './differences.ts';
import { FORMAT, formatOf, formatSubject, lockOut } from './format.ts';
import {
  bucketStream,
  buckets,
  copiesOf,
  deliveryConsumer,
  FANOUT_CONSUMER,
  streams,
  timerConsumer,
} from './subjects.ts';

/** What an operator may choose when creating a space. */
export interface LayoutOptions {
  readonly space: string;
  /** Replicas of each message in a cluster, 1 to 5. */
  readonly replicas?: number;
  /** Posts kept for each subject of CHAT. A manager adds a slack to it (`domain/storage/history-limit.ts`). */
  readonly history?: number;
  /** Most pending entries of a member. The writer enforces it; the store keeps the value for later daemons. */
  readonly quota?: number;
  /** After this many milliseconds without a renewal the delivery lease expires. At least 1000. Default: as in an existing store. */
  readonly leaseTtlMs?: number | undefined;
}
const DEFAULT_HISTORY = 10_000;
/** After this many milliseconds without a renewal the manager's leases expire. */
export const MANAGER_TTL_MS = 10_000;
/** How long the broker remembers the ids of posts, and those of their entries (docs/decisions/ids.md). */
export const POST_IDS_MS: number = 120 * 60_000;
export const ENTRY_IDS_MS: number = 3 * 60_000;

/** Stream and consumer configurations with the broker's field names. Durations are nanoseconds. */
export interface StreamLayout {
  readonly name: string;
  readonly subjects: string[];
  readonly subject_transform?: { readonly src: string; readonly dest: string };
  readonly retention: 'limits' | 'workqueue';
  readonly storage: 'file' | 'memory';
  /** Not for CHAT: whoever sets its limit also sets this (`services/storage/store-limit.ts`). */
  readonly discard?: 'old' | 'new';
  readonly num_replicas: number;
  readonly max_consumers: number;
  readonly max_msgs_per_subject: number;
  readonly max_age: number;
  readonly duplicate_window: number;
  readonly allow_direct: boolean;
  readonly allow_atomic: boolean;
  readonly allow_rollup_hdrs: boolean;
  readonly deny_delete: boolean;
  readonly allow_msg_ttl: boolean;
  readonly allow_msg_schedules: boolean;
  readonly subject_delete_marker_ttl: number;
  readonly metadata: Record<string, string>;
}
export interface ConsumerLayout {
  readonly durable_name: string;
  readonly filter_subject?: string;
  readonly ack_policy: 'explicit';
  readonly deliver_policy: 'all';
  readonly ack_wait: number;
  readonly max_deliver: number;
  readonly max_ack_pending: number;
  readonly sample_freq?: string;
}

const MILLISECOND = 1_000_000;
const SECOND = 1000 * MILLISECOND;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
/** Without an explicit limit, nats-server 2.15 refuses the 1001st consumer of a stream. */
const MAX_CONSUMERS = 100_000;
/**
 * Requests that a killed timer writer had received are redelivered after this time. Arming a timer twice is harmless.
 */
const TIMER_ACK_WAIT = 10 * SECOND;
/** Metadata field of INBOX that stores the quota. */
const QUOTA_METADATA = 'plane3-quota';
/** And the last sequence of CHAT when it was set. Earlier releases stored a quota without this, and never applied it. */
export const QUOTA_AFTER_METADATA = 'plane3-quota-after';

/** The quota that applies according to the metadata of INBOX. */
export function quotaIn(metadata: Record<string, string>): { most: number; after: number } | undefined {
  const [most, after] = [Number(metadata[QUOTA_METADATA]), Number(metadata[QUOTA_AFTER_METADATA])];
  return most >= 1 && after >= 0 ? { most, after } : undefined;
}

const plain = {
  retention: 'limits',
  storage: 'file',
  max_consumers: MAX_CONSUMERS,
  max_msgs_per_subject: -1,
  max_age: 0,
  duplicate_window: 2 * MINUTE,
  allow_direct: true,
  allow_atomic: true,
  allow_rollup_hdrs: false,
  deny_delete: false,
  allow_msg_ttl: false,
  allow_msg_schedules: false,
  subject_delete_marker_ttl: 0,
  metadata: {},
} as const;

/** The broker holds an open batch beside every limit of its stream. Fast batches (`allow_batched`) are off by default. */
const writtenByAgents = { allow_atomic: false } as const;

/** Every stream of the space. Includes the buckets, because the bucket client cannot set all of their configuration. */
export function streamLayouts(options: LayoutOptions): StreamLayout[] {
  const { space, replicas = 1, history = DEFAULT_HISTORY, quota = numbers.quota } = options;
  const { leaseTtlMs = numbers.leaseTtlMs } = options;
  const name = streams(space);
  const bucket = buckets(space);
  const common = { ...plain, num_replicas: replicas };
  const timers = `cotal.${space}.ept.*.*.*.*`;
  const kept = (of: string, more: Partial<StreamLayout> = {}): StreamLayout => ({
    ...common,
    name: bucketStream(of),
    subjects: [`$KV.${of}.>`],
    discard: 'new',
    max_msgs_per_subject: 1,
    allow_rollup_hdrs: true,
    deny_delete: true,
    ...more,
  });
  /**
   * A bucket whose keys expire. If `marked`, the broker stores a marker for an expired key, so watches notice it. A new
   * claim of a lease names the marker's revision, so exactly one of several succeeds.
   */
  const ageing = (of: string, ttl: number, marked: boolean, more: Partial<StreamLayout> = {}) =>
    kept(of, {
      max_age: ttl,
      duplicate_window: Math.min(ttl, plain.duplicate_window),
      ...(marked ? { allow_msg_ttl: true, subject_delete_marker_ttl: ttl } : {}),
      ...more,
    });
  return [
    {
      ...common,
      ...writtenByAgents,
      name: name.chat,
      subjects: [`cotal.${space}.chat.>`],
      max_msgs_per_subject: history,
      duplicate_window: POST_IDS_MS * MILLISECOND,
    },
    {
      ...common,
      name: name.inbox,
      subjects: [`cotal.${space}.dinbox.>`, formatSubject(space)],
      duplicate_window: ENTRY_IDS_MS * MILLISECOND,
      metadata: { [QUOTA_METADATA]: String(quota), [QUOTA_AFTER_METADATA]: '0' },
    },
    { ...common, name: name.dlv, subjects: [`cotal.${space}.dlv.>`], retention: 'workqueue' },
    { ...common, name: name.timerRequests, subjects: [`${timers}.schedule`], retention: 'workqueue' },
    {
      ...common,
      name: name.timers,
      subjects: [`${timers}.armed`, `${timers}.fire`],
      max_msgs_per_subject: 1,
      allow_rollup_hdrs: true,
      allow_msg_ttl: true,
      allow_msg_schedules: true,
    },
    ageing(bucket.presence, 6 * SECOND, false, { ...writtenByAgents, storage: 'memory' }),
    kept(bucket.channels),
    kept(bucket.members),
    kept(bucket.acl),
    kept(bucket.lanes),
    ageing(bucket.delivery, leaseTtlMs * MILLISECOND, true, lockOut(bucket.delivery)),
    ageing(bucket.manager, MANAGER_TTL_MS * MILLISECOND, true),
    kept(bucket.auth, { allow_direct: false }),
  ];
}

/** The format that a stream has, if that is the difference. */
export function formatIn({ of, field, have }: Difference): number | undefined {
  if (!/^stream (INBOX|KV_cotal_delivery)_/.test(of)) return undefined;
  if (field === 'subject_transform') return formatOf([(have as { src?: string }).src ?? '']);
  return field === 'subjects' ? formatOf(have as string[]) : undefined;
}

/** Whether the store has the value of an earlier version. That works too, and `cotal up` replaces it. */
export const isOutdated = (difference: Difference): boolean =>
  (formatIn(difference) ?? FORMAT) < FORMAT ||
  hasFirstWindow(difference) ||
  isQuotaStart(difference) ||
  takesBatches(difference);

const takesBatches = ({ field, have }: Difference): boolean => field === 'allow_atomic' && have === true;

export const isQuotaStart = ({ field }: Difference): boolean => field === `metadata ${QUOTA_AFTER_METADATA}`;

/** The option of `cotal up` that the difference is about, if it can be changed on an existing space. */
export function limitOf({ of, field }: Difference): 'quota' | 'history' | undefined {
  if (field === `metadata ${QUOTA_METADATA}`) return 'quota';
  return field === 'max_msgs_per_subject' && of.startsWith('stream CHAT_') ? 'history' : undefined;
}

const hasFirstWindow = ({ of, field, have }: Difference): boolean =>
  field === 'duplicate_window' &&
  ((of.startsWith('stream CHAT_') && have === 2 * MINUTE) || (of.startsWith('stream INBOX_') && have === 2 * HOUR));

/**
 * A difference between an existing space and the wanted layout, for the operator: an option of `cotal up` by its name,
 * anything else as the broker calls it.
 */
export function describeForOperator(difference: Difference): string {
  const { field, have, wanted } = difference;
  const is = (option: string) => `${option} is ${have}, not ${wanted}`;
  const format = formatIn(difference) ?? FORMAT;
  if (format > FORMAT) return `its store has format ${format} of a later release, and this one knows only ${FORMAT}`;
  if (field === 'num_replicas') return is('--replicas');
  const limit = limitOf(difference);
  return limit === undefined ? (leaseConflictOf(difference) ?? describeDifference(difference)) : is(`--${limit}`);
}

/** Names the variable if the delivery lease has another lifetime than that asks for. A bucket without one is faulty instead. */
export function leaseConflictOf({ of, field, have, wanted }: Difference): string | undefined {
  const isLease = of.startsWith(`stream ${bucketStream(buckets('').delivery)}`);
  if (!isLease || field !== 'max_age' || have === 0) return undefined;
  const [stored, chosen] = [Number(have) / MILLISECOND, Number(wanted) / MILLISECOND];
  return `its lease lives ${stored} ms, but COTAL_DELIVERY_LEASE_TTL_MS is ${chosen}: unset that variable`;
}

/** No back-off list: the broker would take its first step as the deadline of the acknowledgement. */
const durable = (name: string, more: Partial<ConsumerLayout> = {}): ConsumerLayout => ({
  durable_name: name,
  ack_policy: 'explicit',
  deliver_policy: 'all',
  ack_wait: MINUTE,
  max_deliver: -1,
  max_ack_pending: 1000,
  ...more,
});

/** Consumers that are created together with the streams. */
export const standingConsumers = (space: string): { stream: string; config: ConsumerLayout }[] => [
  { stream: streams(space).chat, config: durable(FANOUT_CONSUMER) },
  { stream: streams(space).timerRequests, config: durable(timerConsumer(space), { ack_wait: TIMER_ACK_WAIT }) },
];

/** A member's own consumer on DLV. All acknowledgements are sampled: this is how the daemon learns of confirmations. */
export const memberConsumer = (space: string, member: Member): { stream: string; config: ConsumerLayout } => ({
  stream: streams(space).dlv,
  config: durable(deliveryConsumer(member), { filter_subject: copiesOf(space, member), sample_freq: '100' }),
});

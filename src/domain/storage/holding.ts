/** Tells for each stored message whose post it holds, so that bytes can be counted and removed by sender and channel. */
import { z } from 'zod';
import { isHostedPost } from '../client/addressed.ts';
import { isChannel, memberKey } from '../names.ts';
import { heldSpan } from '../wire/body.ts';
import { readJson, shaped } from '../wire/message.ts';
import type { StoredMessage } from '../wire/stored.ts';
import { partSubject, readMemberSubject } from '../wire/subjects.ts';

/** A message that holds a post, or refers to one. */
export interface Holding {
  readonly kind: 'history' | 'entry' | 'body' | 'parked' | 'outcome' | 'copy';
  /** In its own stream. A body is followed by its span, which counts as a part of it. */
  readonly seq: number;
  readonly subject: string;
  readonly bytes: number;
  readonly sender: string;
  readonly channel: string;
  /** The sequence of its post in CHAT. */
  readonly post: number;
  /** Only of a hosted message. Each hosted agent numbers its own, so `post` does not tell them apart. */
  readonly id?: string | undefined;
  /** `owner.actor.uid`, for an entry or a copy. */
  readonly member?: string;
}

/** In place of a channel that is none: the message is no valid post, but takes room like one. */
export const NO_CHANNEL = '(invalid)';
/** About what the broker's frame and our headers add to a message. */
const FRAME = { history: 80, other: 200 };

const carrierSchema = z.object({
  channel: z.string(),
  seq: z.int(),
  msg: z.object({ id: z.string().optional(), from: z.object({ id: z.string() }) }).optional(),
  body: z.object({ sender: z.string() }).optional(),
});

export function inHistory({ seq, subject, data }: StoredMessage): Holding {
  const [owner, actor, ...rest] = subject.split('.').slice(3);
  const channel = isChannel(rest.join('.')) ? rest.join('.') : NO_CHANNEL;
  const bytes = data.length + subject.length + FRAME.history;
  return { kind: 'history', seq, subject, bytes, sender: `${owner}.${actor}`, channel, post: seq };
}

/** A message of INBOX or DLV. Undefined for a body, which its span tells of, and for anything foreign. */
export function inDelivery(space: string, family: 'dinbox' | 'dlv', message: StoredMessage): Holding | undefined {
  const { seq, subject, data } = message;
  const bytes = data.length + subject.length + FRAME.other;
  if (subject === partSubject(space, 'body')) return undefined;
  if (subject === partSubject(space, 'span')) {
    const { span } = heldSpan(message);
    if (span === undefined) return undefined;
    const { sender, channel } = span;
    return { kind: 'body', seq: seq - 1, subject, bytes: bytes + span.bytes, sender, channel, post: span.seq };
  }
  const carrier = shaped(carrierSchema, readJson(data));
  const sender = carrier?.msg?.from.id ?? carrier?.body?.sender;
  if (carrier === undefined || sender === undefined) return undefined;
  const hosted = isHostedPost(carrier.channel, sender) && { id: carrier.msg?.id };
  const held = { seq, subject, bytes, sender, channel: carrier.channel, post: carrier.seq, ...hosted };
  if (subject.startsWith(`cotal.${space}.dinbox.=parked.`)) return { kind: 'parked', ...held };
  if (subject.startsWith(`cotal.${space}.dinbox.=outcome.`)) return { kind: 'outcome', ...held };
  const address = readMemberSubject(space, family, subject);
  return address && { kind: family === 'dlv' ? 'copy' : 'entry', ...held, member: memberKey(address.member) };
}

/** Bytes, and the number of messages of each kind. `pendingBytes`: entries, bodies, parked posts and children's outcomes. */
export interface Usage {
  bytes: number;
  historyBytes: number;
  pendingBytes: number;
  copyBytes: number;
  posts: number;
  entries: number;
  parked: number;
  outcomes: number;
  copies: number;
}

const noUsage = (): Usage => ({
  ...{ bytes: 0, historyBytes: 0, pendingBytes: 0, copyBytes: 0 },
  ...{ posts: 0, entries: 0, parked: 0, outcomes: 0, copies: 0 },
});

const COUNTED = { history: 'posts', entry: 'entries', parked: 'parked', outcome: 'outcomes', copy: 'copies' } as const;

function addTo(usage: Usage, { kind, bytes }: Holding): void {
  usage.bytes += bytes;
  usage[kind === 'history' ? 'historyBytes' : kind === 'copy' ? 'copyBytes' : 'pendingBytes'] += bytes;
  if (kind !== 'body') usage[COUNTED[kind]]++;
}

export type UsageRow = Partial<Pick<Holding, 'channel' | 'sender'>> & Usage;

/** Sums up by channel and sender, or by one of them. */
export class UsageTable {
  readonly total: Usage = noUsage();
  readonly #rows = new Map<string, UsageRow>();
  readonly #by: 'channel' | 'sender' | undefined;

  constructor(by?: 'channel' | 'sender') {
    this.#by = by;
  }

  add(holding: Holding): void {
    const { channel, sender } = holding;
    const names = this.#by === undefined ? { channel, sender } : { [this.#by]: holding[this.#by] };
    const key = Object.values(names).join(' ');
    const row = this.#rows.getOrInsertComputed(key, () => ({ ...names, ...noUsage() }));
    addTo(row, holding);
    addTo(this.total, holding);
  }

  /** Largest first. */
  get rows(): UsageRow[] {
    return [...this.#rows.values()].sort((a, b) => b.bytes - a.bytes);
  }
}

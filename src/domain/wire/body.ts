/**
 * A large post for several members is stored once (docs/decisions/reader.md). One atomic batch holds its body, then a
 * span, then the entries, which refer to the body by their distance from it. The body is needed for as long as any entry
 * is left in the sequences that the span names.
 */
import { z } from 'zod';
import { sequenceSchema } from '../names.ts';
import { MEMBER_HEADER, WRITER_HEADER } from './entry.ts';
import { readJson, shaped } from './message.ts';
import type { StoredMessage } from './stored.ts';

/** Posts up to this size are carried by each of their entries. */
export const INLINE_BYTES = 2_048;

/** `count`: of the entries that follow. `bytes`: of the body. `seq`: of the post in CHAT. */
const spanSchema = z.object({
  count: z.int().min(1),
  bytes: z.int(),
  seq: sequenceSchema,
  channel: z.string(),
  sender: z.string(),
});
export type Span = z.infer<typeof spanSchema>;

/** A span and its sequence in INBOX; the body is directly before it. `span` is undefined if the message is foreign. */
export interface HeldSpan {
  readonly seq: number;
  readonly span: Span | undefined;
}

/** A message of INBOX that is no entry. */
export interface BodyPart {
  readonly part: 'body' | 'span';
  readonly data: Uint8Array;
}

const encoder = new TextEncoder();

/** The messages that precede the entries of a post. */
export const partsOf = (post: Uint8Array, span: Span): BodyPart[] => [
  { part: 'body', data: post },
  { part: 'span', data: encoder.encode(JSON.stringify(span)) },
];

export const partHeaders = ({ part }: BodyPart, incarnation: string): Record<string, string> => ({
  [WRITER_HEADER]: incarnation,
  [MEMBER_HEADER]: `=${part}`,
});

export const heldSpan = ({ seq, data, header }: StoredMessage): HeldSpan => ({
  seq,
  span: header(MEMBER_HEADER) === '=span' ? shaped(spanSchema, readJson(data)) : undefined,
});

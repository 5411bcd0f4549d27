/** The two forms in which a post leaves the daemon: as a copy, and as a message in an answer. */
import { encodeCopy } from '../../../domain/wire/copy.ts';
import type { Entry } from '../../../domain/wire/entry.ts';
import { type Message, messageSchema, readJson, shaped } from '../../../domain/wire/message.ts';
import type { DataOf, DeliveryOp } from '../../../domain/wire/rail.ts';
import type { CopyToStore, HeldCopy, HeldEntry } from '../../ports.ts';

declare const isReleased: unique symbol;

/** What its reader may have now. Only this folder makes such a value, which `scripts/arrows.ts` checks. */
export type Released<T> = T & { readonly [isReleased]: true };
export type ReleasedEntry = Released<HeldEntry & { entry: Entry }>;

type WithReleased<T> = T extends Message
  ? Released<T>
  : T extends object
    ? { [Field in keyof T]: WithReleased<T[Field]> }
    : T;
/** An answer to an agent. Every message in it, at any depth, has to be released. */
export type Answer<O extends DeliveryOp> = WithReleased<DataOf<O>>;

/** Undefined if the post is no valid message. */
export const toMessage = ({ post }: Released<{ readonly post: Uint8Array }>): Released<Message> | undefined =>
  shaped(messageSchema, readJson(post)) as Released<Message> | undefined;

/** The writer gives all members of a post the same entry, so their copy is encoded once. */
const encoded = new WeakMap<Entry, Uint8Array>();

export function toCopy({ seq, entry, post, isRetried }: ReleasedEntry): { copy: CopyToStore; held: HeldCopy } {
  const { channel, generation } = entry;
  const data = encoded.getOrInsertComputed(entry, () => encodeCopy(post, entry));
  return {
    copy: { entrySeq: seq, channel, data, ...(isRetried && { isRetried }) },
    held: { seq: 0, channel, generation, postSeq: entry.seq, entrySeq: seq, bytes: data.length },
  };
}

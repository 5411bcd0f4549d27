/** Which posts are child jobs, and whom a job may ask. */
import { Plane3Error } from '../errors/catalogue.ts';
import { DEPTH_MAX, type Link, linkSchema } from '../wire/link.ts';
import { type Message, shaped } from '../wire/message.ts';
import { nameOf } from './agent-names.ts';
import { markOf, recipientOf } from './direct.ts';

/** The field is the sender's own, and may hold anything. It counts only on a direct job, and never for a job of another agent. */
export function linkOf(message: Message): Link | undefined {
  const { parent, channel, from } = message;
  const { above } = Object(parent);
  // The schema would describe every invalid item of a long list.
  if (!Array.isArray(above) || above.length > DEPTH_MAX) return undefined;
  const mark = markOf(message);
  if (mark === undefined || mark.reply || recipientOf(channel) === undefined) return undefined;
  const link = shaped(linkSchema, parent);
  const recipient = link && recipientOf(link.channel);
  return recipient === undefined || recipient === nameOf(from.id) ? link : undefined;
}

/** @throws Plane3Error `child.circle`, `child.depth`. */
export function mustBeBelow({ above }: Link, to: string): void {
  const names = above.map(nameOf);
  if (names.includes(nameOf(to))) throw new Plane3Error('child.circle', { name: to, path: names.join(' → ') });
  if (above.length > DEPTH_MAX) throw new Plane3Error('child.depth', { name: to, most: DEPTH_MAX });
}

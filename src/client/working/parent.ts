/**
 * Describes a job as the parent of child jobs. The description is the same in every run, and small enough to pass to a command
 * in an environment variable.
 */
import { hash } from 'node:crypto';
import { z } from 'zod';
import { linkOf } from '../../domain/client/child.ts';
import { type Member, memberKey, principalOf } from '../../domain/names.ts';
import { type JobKey, linkSchema, REQUEST_CHARS } from '../../domain/wire/link.ts';
import { shortId } from '../../services/short-id.ts';
import type { Surfaced } from '../reading/receiver.ts';
import { commonReplyId } from './reply.ts';

export const parentSchema = z.object({
  /** The `memberKey` of the agent that works on the parent job. */
  member: z.string(),
  /** The value from which the ids of the children are derived. */
  seed: z.string(),
  link: linkSchema,
  /** The default `contextId` of the children. Absent if the parent's post has no `contextId`. */
  contextId: z.string().optional(),
});
export type Parent = z.infer<typeof parentSchema>;

export const digestOf = (...values: unknown[]): string => hash('sha256', JSON.stringify(values), 'hex').slice(0, 24);

const jobKeyOf = ({ message, channel, seq }: Surfaced): JobKey => ({
  channel,
  seq: seq ?? 0,
  id: shortId(message.id),
});

export function parentOf(post: Surfaced, member: Member): Parent {
  const { message } = post;
  const { id, from, contextId } = message;
  const { above = [], request = id.slice(0, REQUEST_CHARS) } = linkOf(message) ?? {};
  return {
    member: memberKey(member),
    seed: commonReplyId(post),
    link: { ...jobKeyOf(post), above: [...above, principalOf(member)], request },
    // Include the sender in the hash. If two senders choose the same `contextId`, the agent that runs the child jobs must not
    // treat their jobs as one session.
    ...(contextId && { contextId: `context-${digestOf(from.id, contextId)}` }),
  };
}

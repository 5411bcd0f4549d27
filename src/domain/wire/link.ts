/** The field `parent` of a child job, which names the job that has asked it. And the form of a child's id. */
import { z } from 'zod';
import { channelSchema, principalSchema, sequenceSchema } from '../names.ts';

/** The children of a request have the depth 1. */
export const DEPTH_MAX = 16;
export const REQUEST_CHARS = 200;

/** One of an agent's jobs. A hosted post may have the sequence of another post, so its id counts too, as `shortId` makes it. */
export const jobKeySchema = z.object({ channel: channelSchema, seq: sequenceSchema, id: z.string().max(43) });
export type JobKey = z.infer<typeof jobKeySchema>;

export const linkSchema = jobKeySchema.extend({
  /** The agents that work on the jobs above the child, from the top. */
  above: z.array(principalSchema).min(1),
  /** The id of the job at the top, cut to `REQUEST_CHARS`. */
  request: z.string().max(REQUEST_CHARS),
});
export type Link = z.infer<typeof linkSchema>;

const CHILD_ID = /^(child-[\da-f]{24})(?:-([2-9]|[1-9]\d{1,8}))?$/;
export const childIdSchema = z.string().regex(CHILD_ID);

/** The `stem` derives from the parent and the question. The `number` counts how often that was asked anew, from 1. */
export interface ChildId {
  readonly stem: string;
  readonly number: number;
}

export const childId = ({ stem, number }: ChildId): string => (number === 1 ? stem : `${stem}-${number}`);

export function readChildId(id: string | undefined): ChildId | undefined {
  const [, stem, number = 1] = CHILD_ID.exec(id ?? '') ?? [];
  return stem === undefined ? undefined : { stem, number: Number(number) };
}

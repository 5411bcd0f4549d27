/** Replies of workers count their hops, so that two workers do not answer each other for ever. */
import { z } from 'zod';
import { Plane3Error } from '../errors/catalogue.ts';
import { type Message, readJson, shaped } from '../wire/message.ts';

/** How many replies of workers led to this post. The field is the sender's own, and may hold anything: one more has to be valid too. */
export const hopsOf = ({ hops }: Message): number =>
  typeof hops === 'number' && Number.isSafeInteger(hops) && hops > 0 ? Math.min(hops, Number.MAX_SAFE_INTEGER - 1) : 0;

/**
 * The hops of a reply that a worker's command posts itself; nothing outside of a run.
 * @throws Plane3Error `work.hops` beyond the worker's limit.
 */
export function hopsInRun(env: Readonly<Record<string, string | undefined>>): { hops?: number } {
  if (!/^\d{1,16}$/.test(env.COTAL_HOPS ?? '')) return {};
  const [hops, most] = [Number(env.COTAL_HOPS) + 1, Number(env.COTAL_MAX_HOPS || Number.NaN)];
  if (hops > most) throw new Plane3Error('work.hops', { hops, most });
  return { hops };
}

const idsSchema = z.array(z.tuple([z.string(), z.string().nullable()]));

const idsInRun = (env: Readonly<Record<string, string | undefined>>): z.infer<typeof idsSchema> =>
  shaped(idsSchema, readJson(new TextEncoder().encode(env.COTAL_IDS))) ?? [];

/** Whether the post that a worker's command is run for has this id, or names it. */
export const isIdOfRun = (env: Readonly<Record<string, string | undefined>>, id: string): boolean =>
  idsInRun(env).some(([, each]) => each === id);

/** The sender of the post that a worker's command is run for, if that is the post with this id on this channel. */
export const authorInRun = (
  env: Readonly<Record<string, string | undefined>>,
  channel: string,
  id: string,
): string | undefined => (env.COTAL_CHANNEL === channel && idsInRun(env)[0]?.[1] === id ? env.COTAL_FROM : undefined);

/**
 * The id that is meant by `typed`. Inside a run, the variables have the post's ids in an encoded form, which stands for
 * them. Undefined outside of a run, and for any other word.
 * @throws Plane3Error `work.long-id`.
 */
export function idInRun(env: Readonly<Record<string, string | undefined>>, typed: string): string | undefined {
  const [, id] = idsInRun(env).find(([word]) => word === typed) ?? [];
  if (id === null) throw new Plane3Error('work.long-id', { word: typed });
  return id;
}

/** Replies of workers count their hops, so that two workers do not answer each other for ever. */
import { Plane3Error } from '../errors/catalogue.ts';
import type { Message } from '../wire/message.ts';

/** How many replies of workers led to this post. The field is the sender's own, and may hold anything. */
export const hopsOf = ({ hops }: Message): number =>
  typeof hops === 'number' && Number.isSafeInteger(hops) && hops > 0 ? hops : 0;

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

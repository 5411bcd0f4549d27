/** The limits of requests and replies on the rails. */
import { z } from 'zod';

export const HISTORY_DEFAULT = 100;
export const HISTORY_MAX = 200;
/** Characters of a text that is searched for. */
export const SEARCH_MAX = 200;
/** The broker counts nanoseconds in 64 bits, which last until 2262. */
export const LAST_TIME = Date.UTC(2262, 0);
/** Bytes reserved for a reply around its items. */
export const REPLY_FRAME = 1_024;
/** Largest request of an agent, in bytes. The daemon holds it in memory until it has answered. */
export const REQUEST_MAX = 65_536;
/** Posts or ids that one request may name. */
export const NAMED_MAX = 1_000;
export const several = <T extends z.ZodType>(schema: T) => z.array(schema).min(1).max(NAMED_MAX);

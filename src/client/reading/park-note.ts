/** The note that is kept with a parked post. */

import { z } from 'zod';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { plainCopy } from '../../domain/plain-copy.ts';
import { firstIssue } from '../../domain/wire/message.ts';
import { type Note, REASON_CHARS, STDERR_CHARS } from '../../domain/wire/parked.ts';
import { isError, reasonOf } from './thrown.ts';

/** The exit code and the error output of the command that failed. */
export interface ParkDetails {
  readonly exitCode?: number | undefined;
  readonly stderr?: string | undefined;
}

const givenSchema = z.object({ reason: z.string(), exitCode: z.int().optional(), stderr: z.string().optional() });

/** Keeps the start of the reason and the end of stderr. @throws Plane3Error `park.note`. */
export function noteOf(why: string | Error, details: ParkDetails = {}): Note {
  const { data, error } = givenSchema.safeParse({ ...plainCopy(details), reason: isError(why) ? reasonOf(why) : why });
  if (data === undefined) throw new Plane3Error('park.note', { reason: firstIssue(error) });
  const { reason, exitCode, stderr } = data;
  return { reason: reason.slice(0, REASON_CHARS), exitCode, stderr: stderr?.slice(-STDERR_CHARS) || undefined };
}

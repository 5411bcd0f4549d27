/** The note that is kept with a parked post. */

import { z } from 'zod';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { plainCopy } from '../../domain/plain-copy.ts';
import { firstIssue } from '../../domain/wire/message.ts';
import { type Note, noteSchema, REASON_CHARS, type SilentChild, STDERR_CHARS } from '../../domain/wire/parked.ts';
import type { ArgsOf } from '../../domain/wire/rail.ts';
import { type Daemon, isRefusal, type RequestOptions } from '../daemon.ts';
import { isError, reasonOf } from './thrown.ts';

/** Details to keep with a parked post, if a command failed to handle it. */
export interface ParkDetails {
  /** The command's exit code. */
  readonly exitCode?: number | undefined;
  /** The command's error output. Only the end of a long text is kept. */
  readonly stderr?: string | undefined;
  /** @internal */
  readonly silentChildren?: readonly SilentChild[] | undefined;
  /** @internal */
  readonly waitsFor?: SilentChild | undefined;
}

const givenSchema = noteSchema.extend({ reason: z.string(), stderr: z.string().optional() });

/**
 * Builds the note for a parked post. Long texts are cut: the note keeps the start of the reason and the end of stderr.
 * @throws Plane3Error `park.note`.
 */
export function noteOf(why: string | Error, details: ParkDetails = {}): Note {
  const { data, error } = givenSchema.safeParse({ ...plainCopy(details), reason: isError(why) ? reasonOf(why) : why });
  if (data === undefined) throw new Plane3Error('park.note', { reason: firstIssue(error) });
  const { reason, exitCode, stderr, silentChildren = [], waitsFor } = data;
  return {
    reason: reason.slice(0, REASON_CHARS),
    exitCode,
    stderr: stderr?.slice(-STDERR_CHARS) || undefined,
    ...(silentChildren.length > 0 && { silentChildren }),
    ...(waitsFor && { waitsFor }),
  };
}

/** Asks the daemon to park a post, and returns false if its copy is gone. */
export async function parkCopy(daemon: Daemon, args: ArgsOf<'parkPost'>, options: RequestOptions): Promise<boolean> {
  try {
    return (await daemon.askWhileClosing('parkPost', args, options)).parked;
  } catch (error) {
    if (isRefusal(error, 'rail.other-epoch')) return false;
    throw error;
  }
}

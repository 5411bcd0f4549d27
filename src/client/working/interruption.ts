/** How a question for a child job ends the run that asks it, whatever the handler or the script does next. */
import { z } from 'zod';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { silentChildSchema } from '../../domain/wire/parked.ts';
import type { RunEnd } from './runner.ts';

/**
 * `waits`: the child has no outcome yet, and the job is set aside until it has one. `changed`: the question was not sent, because
 * the job was woken twice in a row, last by this recipient, and has asked for neither of those children.
 */
export const interruptionSchema = z.object({ why: z.enum(['waits', 'changed']), child: silentChildSchema });
export type Interruption = z.infer<typeof interruptionSchema>;

/** Asks the worker to end the run. */
export type Interrupt = (interruption: Interruption) => void;

/** Of the interruptions of one run, the one that decides what becomes of the job. */
export const decisiveOf = (all: readonly Interruption[]): Interruption | undefined =>
  all.find(({ why }) => why === 'changed') ?? all[0];

export function endOfInterruption({ why, child }: Interruption): RunEnd {
  if (why === 'waits') return { type: 'run.suspended', reason: `it waits for ${child.to}`, waitsFor: child };
  const error = new Plane3Error('child.changed', { name: child.to });
  return { type: 'run.rejected', reason: error.message, error };
}

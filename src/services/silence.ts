/**
 * Ends the work on an answer when the broker is silent. Nothing may be concluded from silence, so all the steps of an
 * answer give up alike: `answered` throws, and `answerRequest` sends no reply. The caller may then ask again.
 * Work that has no caller, or that goes on after silence, catches it with `orSilent`.
 */
type Unanswered = { kind: 'silent' } | 'silent';

export class Silence extends Error {
  constructor() {
    super('the broker does not answer');
  }
}

/** @throws Silence unless the broker has answered. */
export function answered<T>(outcome: T): Exclude<T, Unanswered> {
  if (outcome === 'silent' || Object(outcome).kind === 'silent') throw new Silence();
  return outcome as Exclude<T, Unanswered>;
}

export async function orSilent<T>(work: Promise<T>): Promise<T | 'silent'> {
  try {
    return await work;
  } catch (error) {
    if (error instanceof Silence) return 'silent';
    throw error;
  }
}

/** As `Promise.all` and `answered`, but it throws `Silence` only once all have ended, so that no read outlasts its turn. */
export async function allAnswered<const T extends readonly Promise<unknown>[]>(
  works: T,
): Promise<{ -readonly [K in keyof T]: Exclude<Awaited<T[K]>, Unanswered> }> {
  const outcomes = await Promise.all(works.map(orSilent));
  return outcomes.map(answered) as { -readonly [K in keyof T]: Exclude<Awaited<T[K]>, Unanswered> };
}

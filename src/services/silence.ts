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

/** The reads that one answer has in flight. Each may bring a post of the largest size. */
export const READS_AT_ONCE = 16;

/** As `allAnswered` of a read for each item, but `READS_AT_ONCE` at a time. */
export async function eachAnswered<Item, T>(
  items: readonly Item[],
  read: (item: Item) => Promise<T>,
): Promise<Exclude<Awaited<T>, Unanswered>[]> {
  const results: Exclude<Awaited<T>, Unanswered>[] = [];
  while (results.length < items.length) {
    const next = items.slice(results.length, results.length + READS_AT_ONCE);
    results.push(...(await allAnswered(next.map((item) => read(item)))));
  }
  return results;
}

/** The check `delivery.owed`: how many posts are pending for all members together. */
import { type Fact, fact } from './fact.ts';

export function pendingFact(entries: number, oldestAgeMs: number | null): Fact {
  const age = oldestAgeMs === null ? '' : `, the oldest for ${Math.round(oldestAgeMs / 1000)} s`;
  const words = entries === 0 ? 'no posts are pending' : `${entries} pending${age}`;
  return fact('delivery.owed', true, { entries, oldestAgeMs }, words);
}

/** The store also counts the entries of confirmed posts until they are removed. Only the daemon knows those. */
export function withoutConfirmed(stored: Fact, members: Fact['members']): Fact {
  if (stored.ok !== true) return stored;
  const inStore = (stored.value as { entries: number }).entries;
  if (members === undefined) return inStore === 0 ? stored : { ...stored, words: `at most ${stored.words}` };
  const entries = members.reduce((sum, { pending, givenUp }) => sum + pending + givenUp, 0);
  if (entries >= inStore) return stored;
  const ages = members.flatMap(({ oldestAgeMs }) => oldestAgeMs ?? []);
  return pendingFact(entries, ages.length === 0 ? null : ages.reduce((oldest, age) => Math.max(oldest, age)));
}

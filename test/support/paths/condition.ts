import { createHash } from 'node:crypto';
import { brief } from './events.ts';
import type { State } from './model.ts';

/** What a row of a table is true of, in the fewest words. */

type AbstractContext = State['abstractContext'];

/** The fewest fields that tell these states from the others. */
function distinguishingFields(
  these: readonly AbstractContext[],
  others: readonly AbstractContext[],
): readonly string[] {
  const fields = [...new Set([...these, ...others].flatMap((context) => Object.keys(context)))];
  const view = (chosen: readonly string[]) => (context: AbstractContext) =>
    JSON.stringify(chosen.map((field) => context[field] ?? null));
  // For each pair that a set of fields did not tell apart, the fields that would have. Most sets fail on one of them.
  const needed: ReadonlySet<string>[] = [];
  const apart = (chosen: readonly string[]) => {
    if (!needed.every((differing) => chosen.some((field) => differing.has(field)))) return false;
    const seen = new Map(these.map((context) => [view(chosen)(context), context]));
    for (const other of others) {
      const same = seen.get(view(chosen)(other));
      if (same === undefined) continue;
      needed.push(new Set(fields.filter((field) => view([field])(same) !== view([field])(other))));
      return false;
    }
    return true;
  };
  let sets: string[][] = [[]];
  for (let size = 0; size <= fields.length; size++) {
    const fit = sets.find(apart);
    if (fit !== undefined) return fit;
    sets = sets.flatMap((set) => fields.slice(fields.indexOf(set.at(-1) ?? '') + 1).map((field) => [...set, field]));
  }
  return fields;
}

/**
 * Some of many, for a reader, with a mark of all of them, so that a table notices when one that is not shown changes.
 */
export function few(texts: Iterable<string>): string {
  const all = [...new Set(texts)].sort();
  if (all.length <= 3) return all.join(' or ');
  const mark = createHash('sha256').update(all.join('\n')).digest('hex').slice(0, 6);
  return `${all.slice(0, 2).join(' or ')} or … (${all.length} in all, #${mark})`;
}

/** What is true of these contexts and of none of the others. */
export function condition(these: readonly AbstractContext[], others: readonly AbstractContext[]): string {
  const chosen = distinguishingFields(these, others);
  return few(these.map((context) => chosen.map((field) => `${field} = ${brief(context[field] ?? '—')}`).join(', ')));
}

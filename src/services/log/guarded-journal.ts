/** A journal that an embedding program supplies is called from inside the machines, where an exception would end them. */
import { messageOf } from '../../domain/errors/catalogue.ts';
import type { Journal } from '../ports.ts';

/** Passes every event on, with `space` among its facts. The first failure of the journal becomes a warning of the process. */
export function guardedJournal(journal: Journal, space?: string): Journal {
  let hasWarned = false;
  const warn = (error: unknown): void => {
    if (!hasWarned) process.emitWarning(`plane3 goes on, although its journal fails: ${messageOf(error)}`);
    hasWarned = true;
  };
  return {
    tell(name, ...facts) {
      try {
        if (space !== undefined) facts[0] = Object.assign({ space }, facts[0]);
        const result: unknown = journal.tell(name, ...facts);
        if (result instanceof Promise) result.catch(warn);
      } catch (error) {
        warn(error);
      }
    },
  };
}

/** The port `Kept` in memory. */
import { keptSubject, readKeptChild, readKeptOutcome } from '../../../src/domain/wire/kept.ts';

export function memoryKept(wire) {
  const { inbox, space } = wire.broker;
  const page = (name, { after, limit, ...address }, read) =>
    wire.look(name, () => {
      const { kept, pending } = inbox.page({ filter: keptSubject(space, address), after, limit });
      const items = kept.flatMap((each) => read(each) ?? []);
      return { kind: 'read', items, upTo: kept.at(-1)?.seq ?? after, more: pending > 0 };
    });
  return {
    children: (of) => page('kept.children', { ...of, kept: 'child' }, readKeptChild),
    outcomes: (of) => page('kept.outcomes', { ...of, kept: 'outcome' }, (each) => readKeptOutcome(space, each)),
    purge: ({ upTo, ...address }) =>
      wire.ask('kept.purge', () => ({
        kind: 'removed',
        count: inbox.purge({ filter: keptSubject(space, address), upTo }),
      })),
  };
}

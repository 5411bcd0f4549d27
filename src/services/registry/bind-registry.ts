import { membershipMachine } from '../../machines/registry/membership.machine.ts';
import { registryMachine } from '../../machines/registry/registry.machine.ts';
import { askLogged } from '../bind-effects.ts';
import type { DeliveryServices } from '../daemon/period.ts';

export function bindRegistry({ period, journal }: DeliveryServices) {
  const ask = askLogged(journal);
  const membership = membershipMachine.provide({
    actors: {
      readRow: ask(({ key }) => period().memberships.read(key)),
      openRow: ask(({ key, generation }) => period().memberships.open(key, generation)),
      catchUp: ask(({ key, joinCursor }) => period().memberships.catchUp(key, joinCursor)),
      activateRow: ask(({ key, generation }) => period().memberships.activate(key, generation)),
      closeRow: ask(({ key, generation }) => period().memberships.close(key, generation)),
      withdraw: ask(({ key, generation }) => period().memberships.withdraw(key, generation)),
    },
    actions: { tellLostToRetention: (_, facts) => journal.tell('membership.lost-to-retention', facts) },
  });
  return registryMachine.provide({
    actors: { membership, listPending: ask(async () => period().memberships.pending()) },
    actions: {
      answer: (_, { ticket, answer }) => period().pendingRequests.settle(ticket, answer),
      endRequests: (_, { key }) => period().pendingRequests.refuse(key, new Error(`the work on ${key} has failed`)),
      tellFailed: (_, facts) => journal.tell('daemon.fault', { stack: facts.message, ...facts }),
    },
  });
}

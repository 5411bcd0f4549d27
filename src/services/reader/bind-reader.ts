/** Binds the reader, the lanes and the inventory to the work of the serving period. No decisions are made here. */
import { inventoryMachine } from '../../machines/reader/inventory.machine.ts';
import { laneMachine } from '../../machines/reader/lane.machine.ts';
import { readerMachine } from '../../machines/reader/reader.machine.ts';
import { sharedLaneMachine } from '../../machines/reader/shared-lane.machine.ts';
import { askLogged, listen } from '../bind-effects.ts';
import type { DeliveryServices } from '../daemon/period.ts';
import { watchConfirmations } from './bind-confirmations.ts';

function bindLane({ period, journal, numbers }: DeliveryServices) {
  const ask = askLogged(journal);
  return laneMachine.provide({
    actors: {
      recoverPlace: ask(({ member }) => period().lanes.recover(member)),
      authorizeBatch: ask(({ member, waiting }) => period().lanes.authorize(member, waiting)),
      handOff: ask(({ member }) => period().lanes.handOff(member)),
      markHandedOff: ask(({ member }) => period().lanes.markHandedOff(member)),
      removeSettled: ask(({ member, settled }) => period().withdrawals.removeSettled(member, settled)),
      removeEverything: ask(({ member }) => period().withdrawals.removeEverything(member)),
      reviewCopies: ask(({ member, reviews }) => period().withdrawals.review(member, reviews)),
      markGivenUp: ask(({ member, attempts }) => period().lanes.markGivenUp(member, attempts)),
    },
    actions: {
      tellGivenUp: (_, facts) => journal.tell('lane.given-up', facts),
      tellRemovalGivenUp: (_, facts) => journal.tell('lane.removal-given-up', facts),
      refuseReviews: (_, { member }) => period().refuseReviews(member),
      tellRefusedStore: (_, facts) => journal.tell('lane.refused-store', facts),
    },
    delays: {
      laneRest: numbers.laneRestMs,
      unknownRetry: numbers.giveUpSpacingMs,
      removalRetry: numbers.giveUpSpacingMs,
      removalDelay: numbers.removalDelayMs,
    },
  });
}

export function bindSharedLane({ period, journal }: DeliveryServices) {
  const ask = askLogged(journal);
  return sharedLaneMachine.provide({
    actors: {
      hearDue: listen((tell) => period().sharedLane.subscribe((type) => tell({ type }))),
      authorizeAll: ask(({ waiting }) => period().sharedLane.authorize(waiting)),
      handOffAll: ask(() => period().sharedLane.handOff()),
      markAll: ask(() => period().sharedLane.mark()),
      removeAll: ask(({ settled }) => period().sharedLane.remove(settled)),
    },
  });
}

export function bindInventory({ period, journal }: DeliveryServices) {
  const ask = askLogged(journal);
  return inventoryMachine.provide({
    actors: {
      readRound: ask(({ members }, signal) => period().inventory.read(members, signal)),
      handOut: ask((_, signal) => period().inventory.handOut(signal)),
    },
  });
}

export function bindReader(services: DeliveryServices) {
  const { period, journal, numbers } = services;
  const ask = askLogged(journal);
  return readerMachine.provide({
    actors: {
      lane: bindLane(services),
      inventory: bindInventory(services),
      survey: ask((of) => period().survey.make(of)),
      hearConfirmations: listen((tell) => watchConfirmations(services, tell)),
    },
    actions: {
      forgetLane: (_, { member, end }) => {
        const serving = period();
        if (end === 'rested') serving.laneStates.rest(member);
        else serving.laneStates.drop(member);
        // If the member still has something pending, the next survey starts a lane for it again. After giving up, it
        // does so only if the member's counts have changed.
        if (end !== 'given-up') serving.survey.forget(member);
      },
      tellFailed: (_, facts) => journal.tell('daemon.fault', { stack: facts.message, ...facts }),
      tellLost: (_, facts) => journal.tell('confirmations.lost', facts),
    },
    delays: { surveyEvery: numbers.surveyMs },
  });
}

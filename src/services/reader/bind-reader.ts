/**
 * Implements the effects of the reader's machines with the services of the current serving period. It makes no
 * decisions.
 */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { memberKey, principalOf } from '../../domain/names.ts';
import { handOffMachine } from '../../machines/reader/hand-off.machine.ts';
import { laneMachine } from '../../machines/reader/lane.machine.ts';
import { readerMachine } from '../../machines/reader/reader.machine.ts';
import { scanMachine } from '../../machines/reader/scan.machine.ts';
import { askLogged, listen } from '../bind-effects.ts';
import type { DeliveryServices } from '../daemon/period.ts';
import type { Stoppable } from '../ports.ts';
import type { MemberState } from './members/member-state.ts';
import { giveUp, type LanePorts, loadPage, recover, removeEverything } from './recovery/lane-work.ts';
import { removeDue } from './removal/removal.ts';
import { review } from './review/review.ts';

const both = (...all: Stoppable[]): Stoppable => ({
  stop: async () => void (await Promise.all(all.map((each) => each.stop()))),
});

export function bindHandOff({ period, journal }: DeliveryServices) {
  const ask = askLogged(journal);
  return handOffMachine.provide({
    actors: {
      hearDue: listen((tell) => {
        const { forStep, forRemoval } = period().members;
        return both(
          forStep.listen(() => tell({ type: 'copies.due' })),
          forRemoval.listen(() => tell({ type: 'removals.due' })),
        );
      }),
      authorizeBatches: ask(() => period().handOff.authorize()),
      storeCopies: ask(() => period().handOff.storeCopies()),
      storeMarks: ask(() => period().handOff.storeMarks()),
      removeSettled: ask(() => removeDue(period().reader)),
    },
  });
}

function bindLane({ period, journal, numbers }: DeliveryServices) {
  const ask = askLogged(journal);
  const forMember = <T>(member: string, work: (ports: LanePorts, state: MemberState) => T): T =>
    work(period().reader, period().members.of(member));
  return laneMachine.provide({
    actors: {
      recover: ask(({ member }) => forMember(member, recover)),
      review: ask(({ member }) => forMember(member, review)),
      loadPage: ask(({ member }) => forMember(member, loadPage)),
      giveUp: ask(({ member, attempts }) => forMember(member, (ports, state) => giveUp(ports, state, attempts))),
      removeEverything: ask(({ member }) => forMember(member, removeEverything)),
    },
    actions: {
      giveUpRemoval: (_, { member }) => {
        journal.tell('lane.removal-given-up', { member });
        period().reader.reviews.refuse(member, new Plane3Error('rail.not-removed', { member }));
      },
    },
    delays: { retrySpacing: numbers.giveUpSpacingMs },
  });
}

export function bindScan({ period, journal }: DeliveryServices) {
  const ask = askLogged(journal);
  return scanMachine.provide({
    actors: {
      readRound: ask(({ members }, signal) => period().scan.read(members, signal)),
      handOut: ask((_, signal) => period().scan.handOut(signal)),
    },
    actions: {
      recoverAll: (_, facts) => {
        const { members } = period();
        for (const key of facts.members) if (members.find(key) === undefined) members.of(key).doubt();
      },
    },
  });
}

export function bindReader(services: DeliveryServices) {
  const { period, journal, tally, numbers } = services;
  const ask = askLogged(journal);
  return readerMachine.provide({
    actors: {
      lane: bindLane(services),
      scan: bindScan(services),
      survey: ask((of, signal) => period().survey.make(of, signal)),
      hearMembers: listen((tell) => {
        const { members, ports, reports, survey } = period();
        const confirmations = ports.copies.hearSettled({
          bound: () => tell({ type: 'confirmations.bound' }),
          lost: (why) => {
            survey.hasFoundAll = false;
            tell({ type: 'confirmations.lost', why });
          },
          settled: ({ member, seq, how }) => {
            const key = memberKey(member);
            const copy = members.find(key)?.copies.get(seq);
            members.settled({ key, copySeq: seq, how });
            reports.noteSettled(principalOf(member), copy && [copy.postSeq]);
            tally.add('copies.settled', how);
          },
        });
        return both(
          confirmations,
          members.forLane.listen(() => tell({ type: 'lanes.wanted', members: members.takeForLanes() })),
        );
      }),
    },
    actions: {
      handBack: (_, { member }) => {
        const { members, survey } = period();
        // If the lane has left work undone, the periodic check of the stores (`survey.ts`) should start another lane.
        // But that check skips a member whose numbers of entries and copies are the same as when the check last gave it
        // a lane, so it is made to forget this member's numbers. That is not done if the lane has given up retrying,
        // because another lane would fail in the same way.
        if (members.of(member).position.mark.givenUp === undefined) survey.forget(member);
        members.of(member).endLane();
      },
      tellFailed: (_, facts) => journal.tell('daemon.fault', { stack: facts.message, ...facts }),
      tellLost: (_, facts) => journal.tell('confirmations.lost', facts),
    },
    delays: { surveyEvery: numbers.surveyMs },
  });
}

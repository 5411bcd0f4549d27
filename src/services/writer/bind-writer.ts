import { fanoutMachine, type StoreFact as RoundFact } from '../../machines/writer/fanout.machine.ts';
import { askLogged, listen } from '../bind-effects.ts';
import type { DeliveryServices } from '../daemon/period.ts';

export function bindFanout({ period, journal }: DeliveryServices) {
  const ask = askLogged(journal);
  return fanoutMachine.provide({
    actors: {
      openPosts: ask(async () => {
        const opened = await period().fanout.open();
        return opened.kind === 'opened'
          ? { type: 'posts.opened', position: period().fanout.position }
          : { type: 'posts.unopened', message: opened.why };
      }),
      hearPosts: listen((tell) =>
        period().fanout.subscribe({
          waiting: (count) => tell({ type: 'posts.waiting', count }),
          lost: (why) => tell({ type: 'posts.lost', why }),
        }),
      ),
      auditPosts: ask(async () =>
        (await period().fanout.audit()).kind === 'looked' ? { type: 'posts.audited' } : { type: 'broker.silent' },
      ),
      routeRound: ask(async ({ waiting }) => {
        if (period().fanout.defers()) return { type: 'round.deferred' };
        const routed = await period().fanout.route();
        if (routed === undefined) return { type: 'round.empty', handled: waiting };
        return 'kind' in routed ? { type: 'broker.silent' } : { type: 'round.routed', ...routed };
      }),
      storeRound: ask(async () => asRound(await period().fanout.storeRound())),
      storeEach: ask(async () => asRound(await period().fanout.storeEach())),
      settleRound: ask(() => period().fanout.settle()),
    },
    actions: {
      tellHolding: (_, facts) => journal.tell('fanout.holding', facts),
      tellReopening: (_, facts) => journal.tell('fanout.reopening', facts),
    },
  });
}

function asRound(outcome: { kind: string; code?: string }): RoundFact {
  switch (outcome.kind) {
    case 'stored':
      return { type: 'entries.stored' };
    case 'duplicate':
      return { type: 'entries.duplicated' };
    case 'silent':
      return { type: 'broker.silent' };
    default:
      return { type: 'store.refused', code: outcome.code ?? outcome.kind };
  }
}

/** Implements the effects of the machine `provider-link`. Each connection attempt gets a `Session` of its own. */

import { retryWait } from '../../domain/provider/guidance.ts';
import type { LinkNumbers } from '../../domain/provider/link-numbers.ts';
import { type Failure, providerLinkMachine, type SocketFact } from '../../machines/provider/provider-link.machine.ts';
import { ask, listen } from '../../services/bind-effects.ts';
import type { Journal } from '../../services/ports.ts';
import type { Tally } from '../../services/tally.ts';
import { syncInventory } from './inventory.ts';
import type { Dialer, TokenSource } from './ports.ts';
import type { Roster } from './roster.ts';
import { Session, type SessionPorts } from './session.ts';

export interface LinkServices extends SessionPorts {
  readonly numbers: LinkNumbers;
  readonly dialer: Dialer;
  readonly tokens: TokenSource;
  readonly roster: Roster;
  readonly journal: Journal;
  readonly tally: Tally;
  /** Called with the new session when a connection attempt begins, and with undefined when it ends. */
  current(session: Session | undefined): void;
  /** Called when the server has refused the link's list of agents, or the link could not build that list. */
  unconfirmed(failure: Failure): void;
}

export function bindLink(services: LinkServices) {
  const { numbers, journal, tally, tokens, dialer, roster, node } = services;
  const who = { node: node.nodeId, provider: node.provider.name };
  let session: Session | undefined;
  const currentSession = (): Session => {
    if (session === undefined) throw new Error('there is no session');
    return session;
  };
  const countFailure = (name: string, code: string) => tally.add(name, code);

  return providerLinkMachine.provide({
    actors: {
      holdSocket: listen((tell, { renewToken }) => {
        const ended = new AbortController();
        const mine = new Session(services, (fact) => {
          if (!ended.signal.aborted) tell(fact as SocketFact);
        });
        session = mine;
        services.current(mine);
        tally.add('attempts');
        const notDialled = (code: string, error: unknown) => {
          if (!ended.signal.aborted) tell({ type: 'dial.failed', code, message: String(error) });
        };
        void tokens
          .read({ renew: renewToken, signal: ended.signal })
          .then(
            (answer) => {
              if (ended.signal.aborted) return;
              if (answer.kind === 'token') return mine.open(dialer, answer.token);
              const { code, message } = answer;
              tell({ type: answer.kind === 'refused' ? 'token.refused' : 'dial.failed', code, message });
            },
            (error: unknown) => notDialled('token_unreadable', error),
          )
          // `dial` throws if the token is not a valid HTTP header value. No socket exists yet that could report the
          // failure.
          .catch((error: unknown) => notDialled('dial_refused', error));
        return {
          stop: async () => {
            ended.abort();
            mine.close();
            session = undefined;
            services.current(undefined);
          },
        };
      }),
      writeRegister: ask(() => currentSession().register()),
      sendHeartbeat: ask(() => {
        tally.add('heartbeats');
        return currentSession().heartbeat(roster.members().length);
      }),
      syncInventory: ask((_, signal) => syncInventory(services, currentSession(), signal)),
      planRetry: ask(async (of) => {
        const waitMs = retryWait({ ...of, dice: Math.random() }, numbers);
        journal.tell('link.waiting', { ...who, ...of, waitMs });
        return { type: 'retry.planned', waitMs };
      }),
    },
    actions: {
      tellReady: () => {
        tally.add('registrations.accepted');
        journal.tell('link.ready', who);
      },
      tellRejected: (_, { code, message, guidanceMs }) => {
        countFailure('registrations.rejected', code);
        journal.tell('link.rejected', { ...who, code, message, guidanceMs });
      },
      tellFailed: (_, { code, message }) => {
        countFailure('failures', code);
        journal.tell('link.failed', { ...who, code, message });
      },
      tellRefused: (_, { code, message }) => {
        countFailure('failures', code);
        journal.tell('link.refused', { ...who, code, message });
      },
      tellUncertified: (_, facts) => journal.tell('link.uncertified', { ...who, ...facts }),
      tellGap: (_, { agentId, expected, seq }) => journal.tell('link.gap', { ...who, agentId, expected, seq }),
      tellInventoryRefused: (_, { code, message }) => {
        countFailure('inventories.refused', code);
        journal.tell('link.inventory-refused', { ...who, code, message });
        services.unconfirmed({ code, message });
      },
    },
    delays: {
      connectWithin: numbers.connectMs,
      registerWithin: numbers.registerMs,
      heartbeatEvery: numbers.heartbeatMs,
      inventoryEvery: numbers.inventoryMs,
      inventoryAgain: numbers.inventoryAgainMs,
      deadAfter: numbers.deadMs,
    },
  });
}

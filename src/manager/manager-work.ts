/** The operations of the manager's rail: agents, attached sessions, and the gate. */

import { setTimeout as pause } from 'node:timers/promises';
import type { NatsConnection } from '@nats-io/nats-core';
import { isEverybody } from '../domain/client/addressed.ts';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import type { ManagerArgs } from '../domain/manager/manager-rail.ts';
import type { RetirementInput, RetirementOutcome } from '../machines/manager/retirement.machine.ts';
import { forgetAgentFile } from '../services/local/keys/agent-files.ts';
import { agentCredsPath, credsPath, keepCreds } from '../services/local/keys/mint.ts';
import { rmSync } from '../services/local/workspace/workspace-fs.ts';
import type { Journal } from '../services/ports.ts';
import { addAgent, checked, grantAgent, listAgents } from './agents.ts';
import { clearingBounds, railBounds } from './handshakes.ts';
import type { ManagerHandlers } from './manager-rail.ts';
import { type Retired, retireBy } from './retire.ts';
import { type Listing, readAgent } from './roster.ts';
import { type Attached, sessionOf } from './session.ts';
import { asRoots, bindTasks, outcomeOf, type StartTask, type TaskServices } from './tasks.ts';

export interface ManagerWork extends TaskServices {
  readonly root: string;
  readonly incarnation: string;
  /** The connection of the identity `goal_writer`, which writes the lifecycles of agents. */
  goals(): NatsConnection;
  readonly journal: Journal;
  processEpoch(): number;
  readonly mayRenew: () => boolean;
  /** Default: as roots, for a caller without a manager. */
  readonly start?: StartTask;
}

/** How often a retirement is continued after another process has worked on the same one. */
const MOST_RACES = 5;

/** What a manager does for agents, whether it is asked on its rail or by the program that embeds it. */
export interface AgentWork {
  addAgent(asked: Parameters<typeof addAgent>[1]): ReturnType<typeof addAgent>;
  grantAgent(asked: Parameters<typeof grantAgent>[1]): ReturnType<typeof grantAgent>;
  retireAgent(asked: ManagerArgs<'retire'>): Promise<Omit<Retired, 'type'> & { readonly principal: string }>;
  listAgents(listing?: Listing): ReturnType<typeof listAgents>;
  readAgent(principal: string): ReturnType<typeof readAgent>;
}

export function agentWork(of: Required<ManagerWork>): AgentWork {
  const { ports, start } = of;
  const run = async (input: RetirementInput): Promise<RetirementOutcome> => {
    let outcome = await outcomeOf(start({ kind: 'retirement', input }));
    for (let races = 0; outcome.end === 'raced' && races < MOST_RACES; races++) {
      await pause(ports.numbers.askAgainMs);
      outcome = await outcomeOf(start({ kind: 'retirement', input: { ...input, uid: outcome.uid } }));
    }
    return outcome;
  };
  return {
    addAgent: async (asked) => {
      const by = { managerInstance: of.family.instance, processEpoch: of.processEpoch() };
      const added = await addAgent({ ...of, connection: of.goals() }, asked, by);
      if (isEverybody(asked.name)) of.journal.tell('agent.named-all', { principal: added.principal });
      return added;
    },
    grantAgent: async (asked) => {
      try {
        return await grantAgent(of, asked);
      } finally {
        // A grant that outlasts the manager has dialled the daemon's rail again.
        if (ports.connection().isClosed()) await ports.close();
      }
    },
    retireAgent: async (args) => {
      const { principal, lifecycleUid: uid } = checked('retire', args);
      const asked = { principal, ...(uid !== undefined && { uid }), ...clearingBounds(ports) };
      const { type: _, ...outcome } = await retireBy(run, ports, asked);
      if (outcome.end === 'retired' || outcome.end === 'already') {
        await forgetAgentFile(agentCredsPath(of, principal), outcome.uid);
      }
      return { principal, ...outcome };
    },
    listAgents: (listing) => listAgents({ ...of, connection: ports.connection() }, listing),
    readAgent: (principal) => readAgent({ space: of.space, connection: ports.connection() }, principal),
  };
}

export function managerHandlers(of: ManagerWork): ManagerHandlers {
  const { root, space, ports, start = asRoots(bindTasks(of)) } = of;
  const agents = agentWork({ ...of, start });
  const sessions = new Map<string, Attached>();
  const busy = new Set<string>();
  const sessionPath = (session: string): string => credsPath(root, space, `sessions/${session}`);
  /** Only one operation at a time for each session: otherwise it could get a second holder that nobody ends. */
  const alone = async <T>(session: string, work: () => Promise<T>): Promise<T> => {
    if (busy.has(session)) {
      throw new Plane3Error('manager.session', { session, reason: 'it is being attached or detached just now' });
    }
    busy.add(session);
    try {
      return await work();
    } finally {
      busy.delete(session);
    }
  };
  return {
    status: async () => ({
      incarnation: of.incarnation,
      instance: of.family.instance,
      processEpoch: of.processEpoch(),
      mayRenew: of.mayRenew(),
      sessions: [...sessions.keys()],
    }),
    provision: async (args) => {
      const { principal, lifecycleUid } = await agents.addAgent(args);
      return { principal, lifecycleUid };
    },
    grant: async (args) => {
      const { creds: _secret, credsPath: _path, ...granted } = await agents.grantAgent(args);
      return granted;
    },
    retire: agents.retireAgent,
    attach: ({ session }) =>
      alone(session, async () => {
        const attached = await sessionOf(start({ kind: 'attach', input: { session, ...railBounds(ports) } }));
        if ('refused' in attached) {
          throw new Plane3Error('manager.session', { session, reason: attached.refused.reason });
        }
        sessions.set(session, attached);
        const path = sessionPath(session);
        keepCreds(path, attached.credential);
        return { session, principal: attached.principal, creds: path };
      }),
    detach: ({ session }) =>
      alone(session, async () => {
        const attached = sessions.get(session);
        if (attached === undefined) throw new Plane3Error('manager.session', { session, reason: 'it is not attached' });
        sessions.delete(session);
        rmSync(sessionPath(session), { force: true });
        const { end, reason } = await attached.end();
        if (end !== 'ended') of.journal.tell('manager.session-kept', { session, reason });
        return { session, end, reason };
      }),
    reconcileGate: async () => {
      const input = { ...of.family, ...clearingBounds(ports) };
      const { type: _, ...outcome } = await outcomeOf(start({ kind: 'reconciliation', input }));
      return outcome;
    },
  };
}

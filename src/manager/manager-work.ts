/** The operations of the manager's rail: agents, attached sessions, and the gate. */
import { rmSync } from 'node:fs';
import type { NatsConnection } from '@nats-io/nats-core';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import type { ManagerArgs } from '../domain/manager/manager-rail.ts';
import type { RetirementInput } from '../machines/manager/retirement.machine.ts';
import { agentCredsPath, credsPath, keepCreds, openCreds } from '../services/local/mint.ts';
import type { Journal } from '../services/ports.ts';
import { addAgent, checked, grantAgent, listAgents } from './agents.ts';
import { clearingBounds, railBounds } from './handshakes.ts';
import { lifecycleOf } from './lifecycle.ts';
import type { ManagerHandlers } from './manager-rail.ts';
import { type Retired, retireBy } from './retire.ts';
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

/**
 * Deletes the credential file of a retired agent. The name may have been reused, so a file of another lifecycle stays,
 * as does one that cannot be read. Check and deletion are synchronous, and agents are added in this process, so no new
 * file can appear in between.
 */
function forgetCreds(path: string, uid: string): void {
  try {
    const kept = openCreds(path);
    if (kept !== undefined && lifecycleOf(kept) === uid) rmSync(path, { force: true });
  } catch (error) {
    if (!(error instanceof Plane3Error)) throw error;
  }
}

/** What a manager does for agents, whether it is asked on its rail or by the program that embeds it. */
export interface AgentWork {
  addAgent(asked: Parameters<typeof addAgent>[1]): ReturnType<typeof addAgent>;
  grantAgent(asked: Parameters<typeof grantAgent>[1]): ReturnType<typeof grantAgent>;
  retireAgent(asked: ManagerArgs<'retire'>): Promise<Omit<Retired, 'type'> & { readonly principal: string }>;
  listAgents(): ReturnType<typeof listAgents>;
}

export function agentWork(of: Required<ManagerWork>): AgentWork {
  const { ports, start } = of;
  return {
    addAgent: (asked) => {
      const by = { managerInstance: of.family.instance, processEpoch: of.processEpoch() };
      return addAgent({ ...of, connection: of.goals() }, asked, by);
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
      const run = (input: RetirementInput) => outcomeOf(start({ kind: 'retirement', input }));
      const asked = { principal, ...(uid !== undefined && { uid }), ...clearingBounds(ports) };
      const { type: _, ...outcome } = await retireBy(run, ports, asked);
      if (outcome.end === 'retired' || outcome.end === 'already') {
        forgetCreds(agentCredsPath(of, principal), outcome.uid);
      }
      return { principal, ...outcome };
    },
    listAgents: () => listAgents({ ...of, connection: ports.connection() }),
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

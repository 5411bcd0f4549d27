/** A program's calls to its embedded manager. Each goes to the run that serves or stands by at that moment. */

import { type ActorRefFrom, type SnapshotFrom, waitFor } from 'xstate';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { Turns } from '../domain/turns.ts';
import type { hostMachine } from '../machines/embedding/host.machine.ts';
import type { AgentWork } from '../manager/manager-work.ts';
import type { Listing } from '../manager/roster.ts';
import { runsOf } from './bind-host.ts';

export type HostRef = ActorRefFrom<typeof hostMachine>;

export interface Waiting {
  /** Ends the wait for the manager, and the call rejects with the signal's reason. Work that has begun goes on. */
  readonly signal?: AbortSignal | undefined;
}

type Call<Name extends keyof AgentWork> = (
  asked: Parameters<AgentWork[Name]>[0],
  waiting?: Waiting,
) => ReturnType<AgentWork[Name]>;

/** Each call waits until the manager serves or stands by, and rejects with Plane3Error `manager.ended` if it never will again. */
export interface ManagedAgents {
  /** As `cotal agent add`. @throws Plane3Error `agent.exists`, `direct.taken`, `rail.bad-args` naming the field. */
  readonly addAgent: Call<'addAgent'>;
  /** As `cotal agent grant`: replaces `read` and `post`, adds `addRead` and `addPost`, and returns the new credential. */
  readonly grantAgent: Call<'grantAgent'>;
  /** As `cotal agent retire`. The agent is gone if `end` is `retired` or `already`. */
  readonly retireAgent: Call<'retireAgent'>;
  listAgents(options?: Listing & Waiting): ReturnType<AgentWork['listAgents']>;
}

/** @throws Plane3Error `manager.ended` if the host stops first. */
export async function whenHost(
  host: HostRef,
  isWanted: (snapshot: SnapshotFrom<typeof hostMachine>) => boolean,
  { signal }: Waiting = {},
): Promise<void> {
  try {
    await waitFor(host, (now) => now.status === 'active' && now.hasTag('up') && isWanted(now), signal && { signal });
  } catch {
    signal?.throwIfAborted();
    throw new Plane3Error('manager.ended', { reason: host.getSnapshot().context.message || 'its actor was stopped' });
  }
}

/** Calls share the lock of the keys and one connection. Hundreds at a time would run into the time limits of both. */
const CALLS_AT_ONCE = 4;
const turnsByHost = new WeakMap<HostRef, Turns>();

const takesCalls = (now: SnapshotFrom<typeof hostMachine>): boolean =>
  now.status === 'active' && now.hasTag('up') && (now.context.standsBy || now.context.serving.includes('manager'));

/** Runs a call in its turn. A stop of the host waits for it once it has begun. */
export function callManager<T>(host: HostRef, call: (agents: AgentWork) => Promise<T>, waiting?: Waiting): Promise<T> {
  const turns = turnsByHost.get(host) ?? new Turns(CALLS_AT_ONCE);
  turnsByHost.set(host, turns);
  return turns.run(async () => {
    while (!takesCalls(host.getSnapshot())) await whenHost(host, takesCalls, waiting);
    const { manager } = runsOf(host);
    if (manager === undefined) throw new Error('the manager serves without a run');
    host.send({ type: 'call.began' });
    try {
      return await call(manager.agents);
    } finally {
      if (host.getSnapshot().status === 'active') host.send({ type: 'call.ended' });
    }
  }, waiting?.signal);
}

/** The calls of `openManager`, for an actor of `bindManager`. */
export function agentsOf(host: HostRef): ManagedAgents {
  return {
    addAgent: (asked, waiting) => callManager(host, (agents) => agents.addAgent(asked), waiting),
    grantAgent: (asked, waiting) => callManager(host, (agents) => agents.grantAgent(asked), waiting),
    retireAgent: (asked, waiting) => callManager(host, (agents) => agents.retireAgent(asked), waiting),
    listAgents: (options) => callManager(host, (agents) => agents.listAgents(options), options),
  };
}

/** Binds the machines `host` and `part`. One binding serves any number of actors, one after the other or at once. */
import { type AnyActorRef, fromCallback } from 'xstate';
import { readManagerNumbers, readNumbers } from '../domain/config.ts';
import { keepCredentials } from '../launcher/credentials.ts';
import { invokerOf } from '../machines/effects.ts';
import { type HostInput, hostMachine } from '../machines/embedding/host.machine.ts';
import { type PartName, partMachine, type StopRequested } from '../machines/embedding/part.machine.ts';
import { ask } from '../services/bind-effects.ts';
import { meshKeys } from '../services/local/keys/auth-store.ts';
import { processRecord } from '../services/local/processes/process-record.ts';
import type { ResolvedHostOptions } from './options.ts';
import { reviveCredentials } from './revival.ts';
import { type Runs, refused, runOnce } from './runs.ts';
import { withWatchOf } from './watch-invoked.ts';

const runsByPart = new WeakMap<AnyActorRef, Runs>();

/** Follows the runs of the parts that the host has now. */
export function runsOf(host: AnyActorRef): Readonly<{ [Name in PartName]: Runs[Name] }> {
  const { children } = host.getSnapshot();
  return {
    get delivery() {
      return runsByPart.get(children['part.delivery'])?.delivery;
    },
    get manager() {
      return runsByPart.get(children['part.manager'])?.manager;
    },
  };
}

/**
 * XState stops a child at once when its parent stops, which would leave a lease behind. So the machines of a run join the
 * system below this effect, but end by themselves: when the effect is stopped, it asks them to.
 */
const runPart = (setting: ResolvedHostOptions) =>
  fromCallback<StopRequested, { name: PartName }>(({ input, self, sendBack, receive }) => {
    const part = invokerOf(input);
    const runs = runsByPart.getOrInsert(part, {});
    const stop = new AbortController();
    receive((event) => {
      // As their parent, the effect also hears of the end of the run's machines.
      if (event.type === 'stop.requested') stop.abort(event.signal);
    });
    const watched = { ...setting, inspect: withWatchOf(part._parent, setting.inspect) };
    void runOnce(input.name, { setting: watched, runs, parent: self, stop, report: sendBack }).then(sendBack);
    return () => stop.abort('stop');
  });

export function bindHost(setting: ResolvedHostOptions): typeof hostMachine {
  const { root, space, journal } = setting;
  const part = partMachine.provide({
    actors: {
      signCredentials: ask(async () => {
        try {
          // Also with a store, missing keys have to refuse the start; `reviveCredentials` would only log that.
          const keys = await meshKeys({ root, space, create: false });
          if (setting.store) await reviveCredentials(setting);
          else await keepCredentials({ root, keys, journal, createsEvictor: false });
          return { type: 'credentials.ready' };
        } catch (error) {
          const refusal = refused(error);
          journal.tell('daemon.refused', { message: refusal.message });
          return refusal;
        }
      }),
      runPart: runPart(setting),
    },
    actions: {
      tellRestart: (_, { name, message, waitMs }) =>
        journal.tell('part.restarting', { name, message, seconds: waitMs / 1000 }),
    },
  });
  return hostMachine.provide({
    actors: {
      part,
      keepRecords: fromCallback(({ input }) => {
        const records = input.running.map((what) => processRecord({ root, what, space }));
        for (const record of records) record.begin();
        return () => {
          for (const record of records) record.remove();
        };
      }),
    },
    actions: { tellOverdue: (_, { running }) => journal.tell('manager.stop-overdue', { names: running.join(', ') }) },
    delays: { stopLimit: stopLimit(setting) },
  });
}

/** What a process keeps of its grace period, to exit in. */
const EXIT_MS = 1_000;

function stopLimit({ daemon, env }: ResolvedHostOptions): number {
  const { stopGraceMs } = readNumbers(daemon ? env : {});
  return Math.max(stopGraceMs - EXIT_MS, readManagerNumbers(env).drainMs);
}

export const hostInput = ({ daemon, restarts = true }: ResolvedHostOptions): HostInput => ({
  running: daemon ? ['delivery', 'manager'] : ['manager'],
  restarts,
});

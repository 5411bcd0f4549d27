/** Binds the machines `host` and `part`. One binding serves any number of actors, one after the other or at once. */
import { type AnyActorRef, fromCallback } from 'xstate';
import { readManagerNumbers, readNumbers } from '../domain/config.ts';
import { keepCredentials } from '../launcher/credentials.ts';
import { invokerOf } from '../machines/effects.ts';
import { type HostInput, hostMachine } from '../machines/embedding/host.machine.ts';
import { type PartName, partMachine, type StopRequested } from '../machines/embedding/part.machine.ts';
import { ask } from '../services/bind-effects.ts';
import { type Invocable, invocable } from '../services/invocable.ts';
import { meshKeys } from '../services/local/keys/auth-store.ts';
import { processRecord } from '../services/local/processes/process-record.ts';
import { type HostOptions, type ResolvedHostOptions, readHostSetting } from './options.ts';
import { type Runs, refused, runOnce } from './runs.ts';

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
    void runOnce(input.name, { setting, runs, parent: self, stop, report: sendBack }).then(sendBack);
    return () => stop.abort('stop');
  });

export function bindHost(setting: ResolvedHostOptions): typeof hostMachine {
  const { root, space, journal } = setting;
  const part = partMachine.provide({
    actors: {
      signCredentials: ask(async () => {
        try {
          const keys = await meshKeys({ root, space, create: false });
          await keepCredentials({ root, keys, journal, createsEvictor: false });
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

/**
 * Returns the state machine that `openManager` runs, to invoke in your own XState system. Its actor has the tag
 * `serving` while the manager serves, and with `daemon: true` the daemon too.
 *
 * To stop it and wait for its end, send it `{ type: 'stop.requested', signal: 'any reason' }`, and leave the invoking
 * state on `onDone`. If you leave that state earlier, the manager and the daemon release their leases and connections
 * in the background.
 * @throws Plane3Error that names the option, the environment variable or the workspace that cannot be used.
 */
export function bindManager(options: HostOptions = {}): Invocable<typeof hostMachine, undefined> {
  const setting = readHostSetting(options);
  return invocable(bindHost(setting), {
    input: () => hostInput(setting),
    askedIn: () => undefined,
    stop: { during: 'Hosting.Stopping', leadsTo: 'Ended' },
  });
}

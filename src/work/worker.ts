/** Runs the machine `worker` on an agent's client, once for each concurrent run. */
import { createActor, type EventObject, toPromise } from 'xstate';
import { type WorkerEvent, type WorkerInput, workerMachine } from '../machines/work/worker.machine.ts';
import { ask } from '../services/bind-effects.ts';
import { Chains } from './chains.ts';
import { Intake } from './intake.ts';
import { Job, type JobSetting } from './job.ts';
import { Orphans } from './orphans.ts';
import type { Outlet } from './outlet.ts';
import { pipesOrSockets } from './pipes.ts';
import { watchMesh } from './trouble.ts';

const GONE = { type: 'processes.gone' } as const;

export interface WorkerSetting extends Omit<JobSetting, 'orphans' | 'openPipes'>, WorkerInput {
  readonly concurrency?: number | undefined;
  /** How many posts to take. */
  readonly limit?: number | undefined;
  /** No further run begins. */
  readonly drain?: AbortSignal;
  readonly stdout: Outlet;
  tellPause(pause: { waitMs: number; streak: number }): void;
}

/**
 * Resolves after a stop, a drain or the last post.
 * @throws Plane3Error `work.command`, or what ends a read: `client.closed`, `client.no-durable`.
 */
export async function work(setting: WorkerSetting): Promise<void> {
  const { agent, stop, drain, concurrency = 1, attempts, graceMs, backOffMs, pauseMs } = setting;
  for (const signal of [stop, drain]) signal?.throwIfAborted();
  const intake = new Intake(agent, setting.limit);
  const chains = new Chains();
  const shared = { ...setting, orphans: new Orphans(graceMs), openPipes: pipesOrSockets(setting.say) };
  let fault: unknown;
  const tellAll = (event: WorkerEvent): void => {
    for (const actor of actors) if (actor.getSnapshot().status === 'active') actor.send(event);
  };
  /** Keeps the error of an effect, of which the machine hears only the message. The other runs may finish. */
  const effect = <Fact extends EventObject, Input>(
    run: (input: NoInfer<Input>, signal: AbortSignal) => Promise<NoInfer<Fact>>,
  ) =>
    ask<Fact, Input>((input, signal) =>
      run(input, signal).catch((error: unknown) => {
        if (!signal.aborted && error !== stop.reason) {
          fault ??= error;
          tellAll({ type: 'drain.requested' });
        }
        throw error;
      }),
    );
  const actors = Array.from({ length: concurrency }, () => {
    let job!: Job;
    const machine = workerMachine.provide({
      actors: {
        takePost: effect(async (_, signal) => {
          await Promise.all([setting.stdout.write(), setting.stderr.write()]);
          signal.throwIfAborted();
          const post = await intake.take(signal);
          if (post === undefined) return { type: 'limit.reached' };
          job = new Job(shared, post, chains.of(post));
          return { type: 'post.taken' };
        }),
        checkPost: effect(({ retries }) => job.check(retries)),
        runCommand: effect(({ attempts: attempt }, signal) => job.run(attempt, signal)),
        timeRun: effect((_, signal) => job.time(signal)),
        watchPost: effect((_, signal) => job.watch(signal)),
        terminateRun: effect(({ cause }, signal) => job.terminate(cause, signal).then(() => GONE)),
        killRun: effect(() => job.kill().then(() => GONE)),
        postReply: effect(() => job.reply()),
        confirmPost: effect(() => job.confirm()),
        parkPost: effect(() => job.park()),
        releasePost: effect(() => job.release().then(() => ({ type: 'post.released' }))),
      },
      actions: {
        reportTaken: (): void => void (intake.isSpent && tellAll({ type: 'limit.reached' })),
        tellRest: (_, { waitMs }) => job.tellRest(waitMs),
        tellPause: (_, pause) => setting.tellPause(pause),
      },
    });
    return createActor(machine, { input: { attempts, graceMs, backOffMs, pauseMs } });
  });
  drain?.addEventListener('abort', () => tellAll({ type: 'drain.requested' }));
  stop.addEventListener('abort', () => tellAll({ type: 'stop.requested' }));
  const ended = new AbortController();
  void watchMesh(agent, setting.say, ended.signal);
  await Promise.all(actors.map((actor) => toPromise(actor.start()))).finally(() => {
    ended.abort();
    shared.orphans.close();
    return intake.end();
  });
  if (fault !== undefined) throw fault;
}

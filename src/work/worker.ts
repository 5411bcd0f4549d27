/** Runs the machine `worker` on an agent's client. */
import { createActor, type EventObject, toPromise } from 'xstate';
import type { Surfaced } from '../client/client.ts';
import { type WorkerInput, workerMachine } from '../machines/work/worker.machine.ts';
import { ask } from '../services/bind-effects.ts';
import { Chains } from './chains.ts';
import { Job, type JobSetting } from './job.ts';

export interface WorkerSetting extends JobSetting, WorkerInput {
  readonly stop: AbortSignal;
  tellPause(pause: { waitMs: number; streak: number }): void;
}

/**
 * Resolves after a stop or the last post.
 * @throws Plane3Error `work.command`, or what ends a read: `client.closed`, `client.no-durable`.
 */
export async function work(setting: WorkerSetting): Promise<void> {
  const { agent, stop, attempts, timeoutMs, graceMs, backOffMs, pauseMs, remaining } = setting;
  let read: AsyncGenerator<Surfaced, void, void> | undefined;
  const chains = new Chains();
  let job!: Job;
  let fault: unknown;
  /** Keeps the error of an effect, of which the machine hears only the message. */
  const effect = <Fact extends EventObject, Input>(
    run: (input: NoInfer<Input>, signal: AbortSignal) => Promise<NoInfer<Fact>>,
  ) =>
    ask<Fact, Input>((input, signal) =>
      run(input, signal).catch((error: unknown) => {
        if (!signal.aborted) fault ??= error;
        throw error;
      }),
    );
  const machine = workerMachine.provide({
    actors: {
      // A read for each post pulls none ahead, so the others stay in order and free for other workers.
      takePost: effect(async (_, signal) => {
        read = agent.read({ follow: true, limit: 1, signal });
        const { value: post } = await read.next();
        if (!post) throw new Error('the read has ended');
        job = new Job(setting, post, chains.of(post));
        return { type: 'post.taken' };
      }),
      checkPost: effect(({ retries }) => job.check(retries)),
      runCommand: effect(({ attempts: attempt }, signal) => job.run(attempt, signal)),
      terminateGroup: effect(({ cause }, signal) => job.terminate(cause, signal).then(() => ({ type: 'group.gone' }))),
      killGroup: effect(() => job.kill().then(() => ({ type: 'group.gone' }))),
      postReply: effect(() => job.reply()),
      confirmPost: effect(() => job.confirm()),
      parkPost: effect(() => job.park()),
      releasePost: effect(async () => {
        await read?.return();
        return { type: 'post.released' };
      }),
    },
    actions: {
      tellRest: (_, { waitMs }) => job.tellRest(waitMs),
      tellPause: (_, pause) => setting.tellPause(pause),
    },
  });
  stop.throwIfAborted();
  const actor = createActor(machine, { input: { attempts, timeoutMs, graceMs, backOffMs, pauseMs, remaining } });
  const requestStop = (): void => actor.send({ type: 'stop.requested' });
  stop.addEventListener('abort', requestStop);
  await toPromise(actor.start()).finally(() => stop.removeEventListener('abort', requestStop));
  if (fault !== undefined) throw fault;
}

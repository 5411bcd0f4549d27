/** Our bound actors in a program's own actor system. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { assign, createActor, setup, toPromise, waitFor } from 'xstate';

const STOP = { type: 'stop.requested', signal: 'test' };

/** A program that invokes the logic, and collects its outputs. */
export function program(ours, { input, snapshot } = {}) {
  const machine = setup({ actors: { ours } }).createMachine({
    context: { outputs: [] },
    invoke: {
      id: 'ours',
      src: 'ours',
      input,
      onDone: { actions: assign(({ context, event }) => ({ outputs: [...context.outputs, event.output] })) },
    },
    initial: 'First',
    states: { First: { on: { next: 'Second' } }, Second: {} },
    on: { fail: { actions: () => expect.fail('a fault of the program') } },
  });
  const app = createActor(machine, { snapshot });
  const child = app.getSnapshot().children.ours;
  onTestFinished(() => void app.stop());
  return { app: app.start(), child };
}

/** Runs `cotal` on a mesh of `startMesh`, without blocking the parts that this process runs. */
export function cotalOn({ root, space, home }, ...words) {
  const cotal = join(import.meta.dirname, '../../bin/cotal');
  const env = { ...process.env, COTAL_HOME: home };
  return new Promise((resolve) =>
    execFile(cotal, [...words, '--root', root, '--space', space], { env }, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, stdout, stderr }),
    ),
  );
}

export const serving = (actor) => waitFor(actor, (now) => now.hasTag('serving'), { timeout: 60_000 });

export function stop(actor) {
  actor.send(STOP);
  return toPromise(actor);
}

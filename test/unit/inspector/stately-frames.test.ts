import { expect, it } from 'vitest';
import { createActor, createMachine, fromPromise, toPromise } from 'xstate';
import { Ring } from '../../../src/inspector/ring.ts';
import { StatelyFrames } from '../../../src/inspector/stately-frames.ts';
import { Tap } from '../../../src/inspector/tap.ts';

const handshake = createMachine({
  id: 'handshake',
  initial: 'Asking',
  states: {
    Asking: { invoke: { id: 'ask', src: fromPromise(async () => {}), onDone: 'Done' } },
    Done: { type: 'final' },
  },
});

function sendersIn(records): string[] {
  const stately = new StatelyFrames();
  return records.flatMap((record) => stately.ofRecord(record)).flatMap(({ sourceId }) => sourceId ?? []);
}

it('an event for Stately names its sender only if that actor was announced, which a past effect is not', async () => {
  const tap = new Tap();
  const ring = new Ring(tap);
  const actor = createActor(handshake, { inspect: tap.inspect }).start();
  const effect = actor.getSnapshot().children.ask.sessionId;
  await toPromise(actor);

  expect(sendersIn(ring.after(0, ring.last))).toEqual([effect]);
  expect(sendersIn(ring.archive.upTo(ring.last))).toEqual([]);
});

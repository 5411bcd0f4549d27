/** A handshake is over at once, and a machine beside it polls for ever. */
import { EventEmitter } from 'node:events';
import { PassThrough } from 'node:stream';
import { expect, it, onTestFinished } from 'vitest';
import { createActor, createMachine } from 'xstate';
import { History } from '../../../src/inspector/page/history.js';
import { Ring } from '../../../src/inspector/ring.ts';
import { Tap } from '../../../src/inspector/tap.ts';
import { Viewers } from '../../../src/inspector/viewers.ts';
import { until } from '../../support/until.ts';

const handshake = createMachine({
  id: 'handshake',
  initial: 'Asking',
  states: { Asking: { on: { answered: 'Done' } }, Done: { type: 'final' } },
});
const poller = createMachine({ id: 'poller', initial: 'Polling', states: { Polling: { on: { tick: 'Polling' } } } });

function openPage(ring: Ring): History {
  const history = new History();
  const viewers = new Viewers({ ring, hello: () => ({ type: '@plane3.hello' }), bounds: { everyMs: 1 } });
  onTestFinished(() => viewers.close());
  const socket = Object.assign(new EventEmitter(), {
    readyState: 1,
    bufferedAmount: 0,
    send: (text) => history.hear(JSON.parse(text)),
    ping: () => socket.emit('pong'),
    terminate: () => {},
  });
  viewers.add(socket, new PassThrough(), { whole: false });
  return history;
}

it.each(['before', 'after'])('a page opened %s 7,000 steps of another machine still has a handshake', async (when) => {
  const tap = new Tap();
  const ring = new Ring(tap, { perSecond: 100_000, burst: 100_000 });
  const early = when === 'before' ? openPage(ring) : undefined;
  const [shake, poll] = [handshake, poller].map((machine) => createActor(machine, { inspect: tap.inspect }).start());
  shake.send({ type: 'answered' });
  for (let n = 0; n < 7_000; n++) poll.send({ type: 'tick' });
  const page = early ?? openPage(ring);
  await until(() => page.steps.at(-1)?.seq === ring.last, 'the last step');

  const steps = page.steps.filter(({ session }) => session === shake.sessionId);
  expect(steps.flatMap(({ now }) => now.states)).toEqual(['Asking', 'Done']);
  expect([shake, poll].map(({ sessionId }) => page.lives(page.actors.get(sessionId), page.last))).toEqual([
    false,
    true,
  ]);
  expect(page.steps.length).toBeLessThan(6_000);
  expect(ring.archive.upTo(ring.last).length).toBeLessThan(210);
});

const toggle = createMachine({
  id: 'toggle',
  initial: 'Off',
  states: { Off: { on: { flip: 'On' } }, On: { on: { flip: 'Off' } } },
});

it('a new page has the real state of a running and of an ended actor whose last steps were frequent ones', async () => {
  const tap = new Tap({ now: () => 0 });
  const ring = new Ring(tap, { burst: 2 });
  const counted = createMachine({
    id: 'counted',
    initial: 'A',
    states: {
      A: { on: { next: 'B' } },
      B: { on: { next: 'C' } },
      C: { on: { next: 'Done' } },
      Done: { type: 'final' },
    },
  });
  const [running, ended] = [toggle, counted].map((machine) => createActor(machine, { inspect: tap.inspect }).start());
  for (let n = 0; n < 3; n++) {
    running.send({ type: 'flip' });
    ended.send({ type: 'next' });
  }
  const page = openPage(ring);
  await until(() => page.actors.get(ended.sessionId)?.status === 'done', 'the end');
  expect([running, ended].map(({ sessionId }) => page.actors.get(sessionId).now.states)).toEqual([['On'], ['Done']]);
  expect(page.dropped).toBe(1);
});

it('between dropped steps an actor’s state is unknown, and from its last step on it is known again', async () => {
  const tap = new Tap({ now: () => 0 });
  const ring = new Ring(tap, { burst: 1 });
  const clock = createMachine({ id: 'clock', on: { '*': { actions: () => {} } } });
  const [running, stopped, other] = [toggle, createMachine({ ...toggle.config, id: 'stopped' }), clock].map((machine) =>
    createActor(machine, { inspect: tap.inspect }).start(),
  );
  // Only the first flip of each is kept. Each event of the other actor is of a new kind, so it makes a moment.
  const moments = ['a', 'b', 'c', 'd'].map((type) => {
    for (const actor of [running, stopped]) actor.send({ type: 'flip' });
    other.send({ type });
    return ring.last;
  });
  stopped.stop();
  const page = openPage(ring);
  await until(() => page.actors.get(stopped.sessionId)?.status === 'stopped', 'the end');
  const statesOf = ({ sessionId }) => moments.map((moment) => page.at(page.actors.get(sessionId), moment)?.states);
  expect(statesOf(running)).toEqual([undefined, undefined, undefined, ['Off']]);
  expect(statesOf(stopped)).toEqual([undefined, undefined, undefined, undefined]);
  const kept = page.steps.findLast(({ session }) => session === running.sessionId);
  expect(page.at(page.actors.get(running.sessionId), kept.seq).states).toEqual(['On']);
});

import { expect, it } from 'vitest';
import type { DeliverFrame } from '../../../src/domain/provider/server-frames.ts';
import { type KeptFrames, Window } from '../../../src/provider/registry/window.ts';

const limits = { windowFrames: 1_000, windowBytes: 100, pageRows: 50 };
const BYTES = 25;

const frame = (agent: string, seq: number): DeliverFrame => ({
  v: 1,
  type: 'deliver',
  delivery_id: `${agent} ${seq}`,
  agent_id: agent,
  agent,
  msg_id: `m${seq}`,
  seq,
  mode: 'wait',
  payload: { type: 'message', data: null },
});

/** Writes a frame to the agent if the window has room for it. */
function offer(window: Window, agent: string, seq = 1): boolean {
  const fits = window.has(limits, agent, BYTES);
  if (fits) window.wrote(frame(agent, seq), BYTES);
  return fits;
}

const absent = Array.from({ length: 300 }, (_, nth) => `absent ${nth}`);

it('the provider plane stops sending to a client that reads nothing once four times the window size in bytes is unacknowledged', () => {
  const window = new Window();
  expect(absent.filter((agent) => offer(window, agent))).toHaveLength((4 * limits.windowBytes) / BYTES);
});

it('the provider plane keeps sending to an agent that acknowledges, although 300 others on its socket never do', () => {
  const window = new Window();
  for (const [nth, agent] of absent.entries()) {
    expect(offer(window, agent)).toBe(true);
    expect(offer(window, 'awake', nth + 1)).toBe(true);
    window.acknowledged('awake', nth + 1);
  }
});

it('resetting a socket’s full send window lets the provider plane send on that socket again', () => {
  const window = new Window();
  for (const agent of absent) offer(window, agent);
  expect(offer(window, 'another')).toBe(false);
  window.clear();
  expect(offer(window, 'another')).toBe(true);
});

/** Writes frames of one size to an agent for as long as the window has room. Returns how many. */
function fill(window: Window, given: typeof limits, agent: string, bytes: number, after = 0): number {
  let count = 0;
  while (count < 100 && window.has(given, agent, bytes)) window.wrote(frame(agent, after + ++count), bytes);
  return count;
}

/** Each allows for 16 frames of 10 bytes. */
const allowances = [
  ['frames', { windowFrames: 16, windowBytes: 10_000, pageRows: 4 }],
  ['bytes', { windowFrames: 1_000, windowBytes: 160, pageRows: 4 }],
] as const;

it.each(allowances)('an agent may use half of a window’s free %s, and an ack frees what it covers', (_, given) => {
  const window = new Window();
  expect(['Ann', 'Bob', 'Cy'].map((agent) => fill(window, given, agent, 10))).toEqual([8, 4, 2]);
  window.acknowledged('nobody', 9);
  window.acknowledged('Cy', 2);
  window.acknowledged('Ann', 4);
  expect(fill(window, given, 'Ann', 10, 8)).toBe(2);
  window.clear();
  expect(fill(window, given, 'Ann', 10)).toBe(8);
});

it.each(allowances)('an agent that has used up its %s goes on only when a whole page fits', (_, given) => {
  const window = new Window();
  fill(window, given, 'Ann', 10);
  const goesOn = [3, 4, 8].map((upTo) => {
    window.acknowledged('Ann', upTo);
    return window.hasPage(given, 'Ann');
  });
  expect(goesOn).toEqual([false, true, true]);
});

it('a frame that is larger than any limit is sent once the peer has read everything before it', () => {
  const window = new Window();
  const huge = 10 * limits.windowBytes;
  offer(window, 'Ann', 1);
  offer(window, 'Ann', 2);
  const fits = [1, 2].map((upTo) => {
    window.acknowledged('Ann', upTo);
    return window.has(limits, 'Bob', huge);
  });
  expect(fits).toEqual([false, true]);
});

it('what was written under a name counts only for the agent that had the name last, and not after a reset', () => {
  const window = new Window();
  for (const seq of [7, 3]) window.wrote({ ...frame('first', seq), agent: 'Ann' }, 1);
  expect(window.highest('Ann')).toEqual({ agent: 'first', seq: 7 });
  window.wrote({ ...frame('second', 1), agent: 'Ann' }, 1);
  expect(window.highest('Ann')).toEqual({ agent: 'second', seq: 1 });
  window.clear();
  expect(window.highest('Ann')).toEqual({ agent: null, seq: 0 });
});

/** A full window of Ann's, and the store in which it is kept. */
function kept() {
  let frames: KeptFrames | undefined;
  const store = {
    read: () => frames,
    write(written: KeptFrames) {
      frames = written;
    },
    remove() {
      frames = undefined;
    },
  };
  const window = new Window();
  fill(window, limits, 'Ann', BYTES);
  expect([window.isKnown, window.markedTo('Ann')]).toEqual([true, 0]);
  window.keep(store);
  return { store, window };
}

it('a window that was kept is as full after hibernation as before, and knows which rows are marked', () => {
  const { store, window } = kept();
  window.acknowledged('Ann', 0);
  const restored = Window.restored(store);
  expect([restored.isKnown, restored.markedTo('Ann'), restored.markedTo('Bob')]).toEqual([true, 2, 0]);
  expect(offer(restored, 'Ann', 3)).toBe(false);
  restored.acknowledged('Ann', 1);
  expect([offer(restored, 'Ann', 3), offer(restored, 'Ann', 4)]).toEqual([true, false]);
});

it.each([
  ['a frame', (window: Window) => offer(window, 'Bob')],
  ['an ack', (window: Window) => window.acknowledged('Ann', 1)],
  ['a reset', (window: Window) => window.clear()],
])('after %s, a kept window has to be read from the database again', (_, change) => {
  const { store, window } = kept();
  change(window);
  const restored = Window.restored(store);
  expect([window.markedTo('Ann'), restored.isKnown, restored.isKept]).toEqual([0, false, false]);
  restored.remembered();
  expect(restored.isKnown).toBe(true);
});

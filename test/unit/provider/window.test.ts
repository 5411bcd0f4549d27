import { expect, it } from 'vitest';
import type { DeliverFrame } from '../../../src/domain/provider/server-frames.ts';
import { Window } from '../../../src/provider/registry/window.ts';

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

/** One long life of the provider's model on a simulated node. `MODEL_SEED=N` runs another. */
import { expect, it } from 'vitest';
import { postMessage } from '../../../src/provider/engine/messages.ts';
import { liveOnce } from '../../provider/suite/model.ts';
import type { Line, World } from '../../provider/suite/model-life.ts';
import { AT, SimulatedNode } from '../../provider/support/simulated-node.ts';

/** Windows and pages are small, so that replays and catching up last for several steps. */
const LIMITS = { HOSTED_WINDOW_FRAMES: '8', HOSTED_PAGE_ROWS: '2', HOSTED_PAGES_PER_WAKE: '2' };
const STEPS = { least: 300, most: 3_000 };
const STEP_MS = 4_000;

/** The peer is in `beating` from its first heartbeat until it is quiet. */
function lineTo(node: SimulatedNode, beating: Set<Line['peer']>): Line {
  const socket = node.open();
  let isFrozen = false;
  const peer = {
    frames: socket.frames,
    get isOpen() {
      return socket.isOpen;
    },
    seqs: (agent) => socket.seqs(agent),
    send: (frame) => void (socket.isOpen && !isFrozen && socket.ask(frame)),
    beat() {
      beating.add(peer);
      peer.send({ type: 'node.heartbeat', active_agents: 0, handlers_live: true });
    },
    quiet: () => void beating.delete(peer),
    close: () => void (socket.isOpen && !isFrozen && socket.leave()),
    cut: () => peer.close(),
  };
  return {
    peer,
    freeze() {
      isFrozen = true;
    },
  };
}

function worldOn(node: SimulatedNode): World {
  const beating = new Set<Line['peer']>();
  const idle = () => node.registry.idle();
  async function pause(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= STEP_MS) {
      for (const peer of beating) peer.beat();
      await idle();
      await node.pass(Math.min(left, STEP_MS));
    }
  }
  return {
    ...AT,
    strayShare: 0.4,
    connect: async () => lineTo(node, beating),
    async post(text) {
      const post = { ...AT, channel: 'general', text, mode: 'wait', sender: { name: 'test' } };
      const send = ({ provider, frames }) => node.registry.send(provider, frames);
      return (await postMessage(node.engine, { send }, post)).recipients;
    },
    rows: async (text, ...params) => node.database.prepare(text).all(...params),
    hibernate: () => node.hibernate(),
    reset: () => node.reset(),
    async until(condition, diagnostics) {
      await idle();
      if (!condition()) await pause(node.engine.limits.retryMs);
      if (!condition()) throw new Error(`never came: ${JSON.stringify(diagnostics())}`);
    },
    pause,
    tick: () => pause(STEP_MS),
    leave: idle,
  };
}

const stages = ['unregistered', 'refused', 'not ready', 'declaring', 'replaying', 'draining', 'live', 'withdrawn'];
/** A live agent has no queued row. */
const wanted = ['queued', 'replayed', 'foreign']
  .flatMap((kind) => stages.map((stage) => `${kind} while ${stage}`))
  .filter((title) => title !== 'queued while live');
const untried = (tried: ReadonlySet<string>) => wanted.filter((title) => !tried.has(title));
const goesOn = (count: number, tried: ReadonlySet<string>) =>
  count < (untried(tried).length > 0 ? STEPS.most : STEPS.least);

it('no post is lost, reordered or resent after its ack, whatever a provider acknowledges at any stage of readiness', async () => {
  const tried = await liveOnce(worldOn(new SimulatedNode(LIMITS)), Number(process.env.MODEL_SEED ?? 3), goesOn);
  expect(untried(tried)).toEqual([]);
});

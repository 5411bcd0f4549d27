import { describe, expect, it, type TestContext } from 'vitest';
import { Agent, texts } from '../../support/delivery/agent.ts';
import { startInProcess, startProcess } from '../../support/delivery/daemon.ts';
import { hasMark } from '../../support/delivery/store.ts';
import { startMesh } from '../../support/mesh.ts';
import { until } from '../../support/until.ts';

const TTL_MS = 2_000;
const FAST = {
  COTAL_DELIVERY_LEASE_TTL_MS: String(TTL_MS),
  COTAL_DELIVERY_LEASE_RENEW_MS: '500',
  COTAL_DELIVERY_LEASE_FENCE_MS: '1500',
};
const CHANNEL = 'team.general';

/** Each test has a mesh of its own: they go side by side, for most of their time is waiting for a lease to end. */
describe.concurrent('a post reaches a member that was away', () => {
  const stage = async ({ onTestFinished }: TestContext, of: { leaseTtlMs?: number } = { leaseTtlMs: TTL_MS }) => {
    const mesh = await startMesh(of);
    const ends: (() => Promise<unknown>)[] = [];
    onTestFinished(async () => {
      await Promise.all(ends.map((end) => end()));
      await mesh.dispose();
    });
    const start = (more: { killAt?: string } = {}) => {
      const daemon = startProcess(mesh, { env: FAST, ...more });
      ends.push(daemon.kill);
      return daemon;
    };
    /** A lease that a killed daemon left is free after its time: the next one waits for it. */
    const startOverDead = async () => {
      const running = await startInProcess(mesh, FAST, { standby: true });
      ends.push(running.stop);
      return running;
    };
    return { mesh, start, startOverDead, alice: await Agent.add(mesh, 'alice'), bob: await Agent.add(mesh, 'bob') };
  };

  it('a member that was offline reads each post once and in order', async (test) => {
    const { mesh, alice, bob } = await stage(test, {});
    const { daemon, stop } = await startInProcess(mesh);
    expect(await bob.join(CHANNEL)).toMatchObject({ durable: true, generation: 1 });
    for (const text of ['one', 'two', 'three']) await alice.post(CHANNEL, { text });
    expect(texts(await bob.read(3))).toEqual(['one', 'two', 'three']);
    await until(
      async () => (await bob.asked('pendingCount', {})).pending === 0,
      () => daemon.tally.all(),
    );
    expect(texts(await bob.take(1, 1_000))).toEqual([]);
    await stop();
  });

  // Named points of the daemon's work; at each it is killed with SIGKILL, and so is the broker. `unit/daemon/world` kills
  // the daemon alone, anywhere.
  const points = [
    ['before it stores the entries', 'before entries'],
    ['after it stores the entries', 'after entries'],
    ['before it stores the copies', 'before copies'],
    ['after it stores the copies', 'after copies'],
    ['before it saves its hand-off position', 'before marks'],
    ['after it saves its hand-off position', 'after marks'],
    ['before it removes confirmed entries', 'before removal'],
    ['after it removes confirmed entries', 'after removal'],
  ] as const;
  it.for(points)('no post is lost if the daemon is killed just %s, and the broker too', async ([, killAt], test) => {
    const { mesh, start, startOverDead, alice, bob } = await stage(test);
    const dying = start({ killAt });
    await dying.serving();
    await until(() => bob.join(CHANNEL), dying.stderr);
    for (const text of ['one', 'two', 'three']) await alice.post(CHANNEL, { text });
    const read = killAt.endsWith('removal') ? await bob.read(3, 60_000) : [];
    expect(await dying.exit, dying.stderr()).toBe('SIGKILL');
    await mesh.killBroker();
    await mesh.startBroker();
    const last = await startOverDead();
    const seen = new Set(texts(read));
    await until(
      async () => {
        for (const { text, message } of await bob.take(3, 1_000)) {
          seen.add(text);
          await message.ackAck();
        }
        return seen.size === 3 && (await bob.asked('pendingCount', {})).pending === 0;
      },
      async () => JSON.stringify([[...seen], last.state(), await bob.asked('pendingCount', {})]),
      60_000,
    );
    expect([...seen].sort()).toEqual(['one', 'three', 'two']);
  });

  it('a copy pulled before the daemon died can be confirmed under the next daemon, and does not come again', async (test) => {
    const { mesh, start, startOverDead, alice, bob } = await stage(test);
    const dying = start();
    await dying.serving();
    await until(() => bob.join(CHANNEL), dying.stderr);
    await alice.post(CHANNEL, { text: 'one' });
    const [taken] = await bob.take(1, 60_000);
    // Without its mark a copy that is confirmed while nobody listens would be handed off again.
    const manager = await mesh.connect('manager');
    await until(() => hasMark(mesh, manager, bob.member), 'the mark of the hand-off');
    await dying.kill();
    const daemon = await startOverDead();
    expect(await taken?.message.ackAck()).toBe(true);
    await until(async () => (await bob.asked('pendingCount', {})).pending === 0, daemon.state);
    expect(texts(await bob.take(1, 1_000))).toEqual([]);
  });
});

/**
 * What becomes of a daemon when something is wrong with its broker: the table of docs/outages.md, row by row. What is wrong
 * with the broker's store is in broker-store.test.ts.
 */
import { describe, it } from 'vitest';
import { Agent, texts } from '../../support/delivery/agent.ts';
import { startProcess } from '../../support/delivery/daemon.ts';
import {
  BACKSTOP_MS,
  endsAsGone,
  type Ground,
  open,
  passed,
  QUICK,
  serving,
  WINDOW_MS,
} from '../../support/delivery/outage.ts';
import { startMesh } from '../../support/mesh.ts';
import { until } from '../../support/until.ts';

const PAST =
  '✗ delivery: broker connection unavailable past backstop (broker unreachable), exiting (coupled to the broker)';

const process = ({ mesh, proxy, ends }: Ground, env: Record<string, string> = {}) => {
  const daemon = startProcess({ ...mesh, url: proxy.url }, { env: { ...QUICK, ...env, COTAL_HOME: mesh.root } });
  ends.push(() => daemon.kill());
  return daemon;
};
describe.concurrent('a daemon whose broker fails', () => {
  it('the daemon exits with an error when a killed broker stays away past the outage limit', async (context) => {
    const ground = await open(context);
    const running = await serving(ground);
    const began = performance.now();
    await ground.mesh.killBroker();
    await endsAsGone(running, context, began);
  });

  it('the daemon exits with an error when a stopped broker stays away past the outage limit', async (context) => {
    const ground = await open(context);
    const running = await serving(ground);
    const began = performance.now();
    await ground.mesh.stopBroker();
    await endsAsGone(running, context, began);
  });

  it('the daemon resumes without logging an error when a killed broker returns within the outage limit', async (context) => {
    const ground = await open(context);
    const bob = await Agent.add(ground.mesh, 'bob');
    const running = await serving(ground, { ...QUICK, COTAL_DELIVERY_BROKER_GONE_MS: '30000' });
    await ground.mesh.killBroker();
    await until(
      () => !running.daemon.actor.getSnapshot().hasTag('serving'),
      () => running.state(),
    );
    await ground.mesh.startBroker();
    await running.started();
    context.expect((await bob.asked('pendingCount', {})).pending).toBe(0);
    context.expect(running.journal.lines().filter((line) => line.startsWith('✗'))).toEqual([]);
  });

  it('the daemon detects a frozen broker whose socket stays open, and exits after the outage limit', async (context) => {
    const ground = await open(context);
    const running = await serving(ground);
    ground.mesh.freeze();
    await endsAsGone(running, context);
  });

  it('the daemon keeps delivering after a broker freeze that is shorter than the outage limit', async (context) => {
    const ground = await open(context);
    const [alice, bob] = [await Agent.add(ground.mesh, 'alice'), await Agent.add(ground.mesh, 'bob')];
    const running = await serving(ground, { ...QUICK, COTAL_DELIVERY_BROKER_GONE_MS: '30000' });
    await bob.join('team');
    ground.mesh.freeze();
    await passed(1_500);
    ground.mesh.thaw();
    await running.started();
    await alice.post('team', { text: 'after the freeze' });
    context.expect(texts(await bob.read(1, 10_000))).toEqual(['after the freeze']);
  });

  it('the daemon writes nothing to a foreign broker at its broker’s address, and exits after the outage limit', async (context) => {
    const ground = await open(context);
    const running = await serving(ground);
    const other = await startMesh();
    ground.ends.push(() => other.dispose());
    ground.proxy.redirect(other.url);
    ground.proxy.cut();
    await endsAsGone(running, context);
    const inbox = await (await other.connect('delivery')).request(
      `$JS.API.STREAM.INFO.KV_cotal_delivery_${other.space}`,
    );
    context.expect(inbox.json<{ state: { messages: number } }>().state.messages).toBe(0);
  });

  it('the daemon detects a link that passes no traffic, and exits after the outage limit', async (context) => {
    const ground = await open(context);
    const running = await serving(ground);
    ground.proxy.hold('toBroker', 'toClient');
    await endsAsGone(running, context);
  });

  it('the daemon delivers and discards no entry after the link held back the broker’s replies for a while', async (context) => {
    const ground = await open(context);
    const [alice, bob] = [await Agent.add(ground.mesh, 'alice'), await Agent.add(ground.mesh, 'bob')];
    const running = await serving(ground, { ...QUICK, COTAL_DELIVERY_BROKER_GONE_MS: '30000' });
    await bob.join('team');
    ground.proxy.hold('toClient');
    await alice.post('team', { text: 'meanwhile' });
    await passed(1_500);
    ground.proxy.release();
    context.expect(texts(await bob.read(1, 20_000))).toEqual(['meanwhile']);
    context.expect(running.daemon.tally.get('entries.retired')).toBe(0);
    context.expect(running.daemon.tally.get('entries.refused')).toBe(0);
  });

  it('with default timeouts, the daemon keeps serving over a link with a round trip of two seconds', async (context) => {
    const ground = await open(context);
    const [alice, bob] = [await Agent.add(ground.mesh, 'alice'), await Agent.add(ground.mesh, 'bob')];
    const running = await serving(ground, {});
    await bob.join('team');
    ground.proxy.slow(1_000);
    await alice.post('team', { text: 'slowly' });
    context.expect(texts(await bob.read(1, 60_000))).toEqual(['slowly']);
    context.expect(running.daemon.actor.getSnapshot().hasTag('serving')).toBe(true);
    context.expect(running.journal.count('daemon.quiesced')).toBe(0);
  });
});

describe.concurrent('a daemon whose process is stalled', () => {
  it('a daemon paused past the outage limit survives if its broker is up, also after a cut connection', async (context) => {
    const ground = await open(context);
    const bob = await Agent.add(ground.mesh, 'bob');
    const daemon = process(ground);
    await daemon.serving();
    ground.proxy.cut();
    daemon.process.kill('SIGSTOP');
    await passed(WINDOW_MS + 1_000);
    daemon.process.kill('SIGCONT');
    await until(
      () => bob.asked('pendingCount', {}).then(({ pending }) => pending === 0),
      () => daemon.stderr(),
    );
    context.expect(daemon.process.exitCode).toBeNull();
    context.expect(daemon.stderr()).not.toContain('✗');
  });

  it('a daemon paused past the backstop timeout while its broker is gone exits 1 and logs why', async (context) => {
    const ground = await open(context);
    // The window leaves a busy machine the time to stop it within.
    const daemon = process(ground, { COTAL_DELIVERY_BROKER_GONE_MS: '5000' });
    await daemon.serving();
    await ground.mesh.killBroker();
    await until(
      () => daemon.stderr().includes('the connection to the broker was lost'),
      () => daemon.stderr(),
    );
    daemon.process.kill('SIGSTOP');
    await passed(BACKSTOP_MS + 500);
    daemon.process.kill('SIGCONT');
    context.expect(await daemon.exit).toBe(1);
    context.expect(daemon.stderr()).toContain(PAST);
  });
});

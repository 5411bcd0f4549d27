/**
 * What becomes of a daemon when something is wrong with its broker: the table in docs/reference/failures.md. What is wrong
 * with the broker's store is in broker-store.test.ts.
 */
import { describe, it } from 'vitest';
import { systemClock } from '../../../src/services/local/processes/clock.ts';
import { Agent, texts } from '../../support/delivery/agent.ts';
import { startProcess } from '../../support/delivery/daemon.ts';
import {
  BACKSTOP_MS,
  endsAsGone,
  type Fixture,
  open,
  passed,
  QUICK,
  serving,
  WINDOW_MS,
} from '../../support/delivery/outage.ts';
import { startStored } from '../../support/delivery/stored.ts';
import { startMesh } from '../../support/mesh.ts';
import { until } from '../../support/until.ts';

const PAST =
  '✗ delivery: broker connection unavailable past backstop (broker unreachable), exiting (coupled to the broker)';

const process = ({ mesh, proxy, ends }: Fixture, env: Record<string, string> = {}) => {
  const daemon = startProcess({ ...mesh, url: proxy.url }, { env: { ...QUICK, ...env, COTAL_HOME: mesh.root } });
  ends.push(() => daemon.kill());
  return daemon;
};
describe.concurrent('a daemon whose broker fails', () => {
  it('the daemon exits with an error when a killed broker stays away past the outage limit', async (context) => {
    const fixture = await open(context);
    const running = await serving(fixture);
    const began = performance.now();
    await fixture.mesh.killBroker();
    await endsAsGone(running, context, began);
  });

  it('the daemon exits with an error when a stopped broker stays away past the outage limit', async (context) => {
    const fixture = await open(context);
    const running = await serving(fixture);
    const began = performance.now();
    await fixture.mesh.stopBroker();
    await endsAsGone(running, context, began);
  });

  it('the daemon measures an outage on the monotonic clock, so a wall clock that is set back does not prolong it', async (context) => {
    const { mesh, ends } = await open(context);
    let stepMs = 0;
    const clock = { now: () => ({ ...systemClock.now(), wallMs: Date.now() + stepMs }) };
    const running = await startStored(mesh, { credential: await mesh.credsFor('delivery'), env: QUICK, clock });
    ends.push(() => running.stop());
    await running.started();
    const began = performance.now();
    await mesh.killBroker();
    await until(() => running.journal.lines().some((line) => line.includes('lost the broker')), running.state);
    stepMs = -3_600_000;
    await endsAsGone(running, context, began);
  });

  it('the daemon resumes without logging an error when a killed broker returns within the outage limit', async (context) => {
    const fixture = await open(context);
    const bob = await Agent.add(fixture.mesh, 'bob');
    const running = await serving(fixture, { ...QUICK, COTAL_DELIVERY_BROKER_GONE_MS: '30000' });
    await fixture.mesh.killBroker();
    await until(
      () => !running.daemon.actor.getSnapshot().hasTag('serving'),
      () => running.state(),
    );
    await fixture.mesh.startBroker();
    await running.started();
    context.expect((await bob.asked('pendingCount', {})).pending).toBe(0);
    context
      .expect(running.journal.lines().join('\n'))
      .toMatch(/lost the broker.*the broker is back.*✓ delivery: serving/s);
    context.expect(running.journal.lines().filter((line) => line.startsWith('✗'))).toEqual([]);
  });

  it('the daemon detects a frozen broker whose socket stays open, and exits after the outage limit', async (context) => {
    const fixture = await open(context);
    const running = await serving(fixture);
    fixture.mesh.freeze();
    await endsAsGone(running, context);
  });

  it('the daemon keeps delivering after a broker freeze that is shorter than the outage limit', async (context) => {
    const fixture = await open(context);
    const [alice, bob] = [await Agent.add(fixture.mesh, 'alice'), await Agent.add(fixture.mesh, 'bob')];
    const running = await serving(fixture, { ...QUICK, COTAL_DELIVERY_BROKER_GONE_MS: '30000' });
    await bob.join('team');
    fixture.mesh.freeze();
    await passed(1_500);
    fixture.mesh.thaw();
    await running.started();
    await alice.post('team', { text: 'after the freeze' });
    context.expect(texts(await bob.read(1, 10_000))).toEqual(['after the freeze']);
  });

  it('the daemon writes nothing to an unrelated broker that took over its broker’s address', async (context) => {
    const fixture = await open(context);
    const running = await serving(fixture);
    const other = await startMesh();
    fixture.ends.push(() => other.dispose());
    fixture.proxy.redirect(other.url);
    fixture.proxy.cut();
    await endsAsGone(running, context);
    const inbox = await (await other.connect('delivery')).request(
      `$JS.API.STREAM.INFO.KV_cotal_delivery_${other.space}`,
    );
    context.expect(inbox.json<{ state: { messages: number } }>().state.messages).toBe(0);
  });

  it('the daemon detects a link that passes no traffic, and exits after the outage limit', async (context) => {
    const fixture = await open(context);
    const running = await serving(fixture);
    fixture.proxy.hold('toBroker', 'toClient');
    await endsAsGone(running, context);
  });

  it('the daemon delivers a post that was sent while the broker’s replies were held up, and discards nothing', async (context) => {
    const fixture = await open(context);
    const [alice, bob] = [await Agent.add(fixture.mesh, 'alice'), await Agent.add(fixture.mesh, 'bob')];
    const running = await serving(fixture, { ...QUICK, COTAL_DELIVERY_BROKER_GONE_MS: '30000' });
    await bob.join('team');
    fixture.proxy.hold('toClient');
    await alice.post('team', { text: 'meanwhile' });
    await passed(1_500);
    fixture.proxy.release();
    context.expect(texts(await bob.read(1, 20_000))).toEqual(['meanwhile']);
    context.expect(running.daemon.tally.get('entries.retired')).toBe(0);
    context.expect(running.daemon.tally.get('entries.refused')).toBe(0);
  });

  it('with default timeouts, the daemon keeps serving over a link with a round trip of two seconds', async (context) => {
    const fixture = await open(context);
    const [alice, bob] = [await Agent.add(fixture.mesh, 'alice'), await Agent.add(fixture.mesh, 'bob')];
    const running = await serving(fixture, {});
    await bob.join('team');
    fixture.proxy.slow(1_000);
    await alice.post('team', { text: 'slowly' });
    context.expect(texts(await bob.read(1, 60_000))).toEqual(['slowly']);
    context.expect(running.daemon.actor.getSnapshot().hasTag('serving')).toBe(true);
    context.expect(running.journal.count('daemon.quiesced')).toBe(0);
  });
});

describe.concurrent('a daemon whose process is stalled', () => {
  it('a daemon that is paused for longer than the outage limit reconnects and serves if its broker is up', async (context) => {
    const fixture = await open(context);
    const bob = await Agent.add(fixture.mesh, 'bob');
    const daemon = process(fixture);
    await daemon.serving();
    fixture.proxy.cut();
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

  it('a daemon that wakes from a long pause with its broker still gone exits 1 and logs why', async (context) => {
    const fixture = await open(context);
    // The window leaves a busy machine the time to stop it within.
    const daemon = process(fixture, { COTAL_DELIVERY_BROKER_GONE_MS: '5000' });
    await daemon.serving();
    await fixture.mesh.killBroker();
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

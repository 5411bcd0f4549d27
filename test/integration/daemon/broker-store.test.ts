/** What becomes of a daemon when its broker stores nothing: lame duck mode, a store that is not up yet, a full disk. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { describe, it } from 'vitest';
import { brokerLog } from '../../../src/services/local/broker/broker.ts';
import { Agent, texts } from '../../support/delivery/agent.ts';
import { endsAsGone, type Fixture, open, passed, QUICK, serving } from '../../support/delivery/outage.ts';
import { storeless } from '../../support/storeless.ts';
import { until } from '../../support/until.ts';
import { runs } from '../../support/workstation.ts';

describe.concurrent('a broker that goes into lame duck mode', () => {
  /** What `nats-server --signal ldm` sends. */
  const goLame = ({ mesh }: Fixture) => process.kill(mesh.pid(), 'SIGUSR2');

  it('the daemon pauses while its broker is in lame duck mode, and loses no post once the broker restarts', async (context) => {
    const fixture = await open(context);
    const [alice, bob] = [await Agent.add(fixture.mesh, 'alice'), await Agent.add(fixture.mesh, 'bob')];
    const running = await serving(fixture, {
      ...QUICK,
      COTAL_DELIVERY_BROKER_GONE_MS: '60000',
      COTAL_DELIVERY_LEASE_RENEW_MS: '300',
      COTAL_DELIVERY_EFFECT_TIMEOUT_MS: '1000',
    });
    await bob.join('team');
    await alice.post('team', { text: 'before' });
    const lame = fixture.mesh.pid();
    const quiesced = running.journal.count('daemon.quiesced');
    goLame(fixture);
    await until(
      () => running.journal.count('daemon.quiesced') > quiesced,
      () => running.state(),
    );
    // Its streams stop one after the other: the row of the lease may be gone and that of posts still be there.
    const log = () => readFileSync(brokerLog(fixture.mesh.root, fixture.mesh.space), 'utf8');
    await until(() => /JetStream Shutdown$/m.test(log()), log);
    await context.expect(alice.post('team', { text: 'meanwhile' })).rejects.toThrow();
    await until(
      () => !runs(lame),
      () => running.state(),
      60_000,
    );
    await fixture.mesh.stopBroker();
    await fixture.mesh.startBroker();
    await running.started();
    await alice.post('team', { text: 'afterwards' });
    context.expect(texts(await bob.read(2, 20_000))).toEqual(['before', 'afterwards']);
    context.expect(running.journal.lines().filter((line) => line.startsWith('✗'))).toEqual([]);
  });

  it('the daemon exits with an error when a lame duck broker stays away past the outage limit', async (context) => {
    const fixture = await open(context);
    const running = await serving(fixture);
    goLame(fixture);
    await endsAsGone(running, context);
  });
});

describe('a broker whose store is not up yet', () => {
  it('the daemon pauses while the broker has no JetStream, and delivers again once it has', async (context) => {
    const fixture = await open(context);
    const [alice, bob] = [await Agent.add(fixture.mesh, 'alice'), await Agent.add(fixture.mesh, 'bob')];
    const running = await serving(fixture, {
      ...QUICK,
      COTAL_DELIVERY_BROKER_GONE_MS: '60000',
      COTAL_DELIVERY_TIMER_RETRY_MS: '200',
    });
    await bob.join('team');
    // The same accounts on a broker without a store: it takes the connection, and nobody answers for JetStream.
    const without = await storeless(fixture.mesh);
    fixture.ends.push(() => without.stop());
    fixture.proxy.redirect(without.url);
    const { accepted } = fixture.proxy;
    fixture.proxy.cut();
    await alice.post('team', { text: 'meanwhile' });
    await until(
      () => fixture.proxy.accepted > accepted,
      () => running.state(),
    );
    // Long enough to have asked for the lease several times.
    await passed(2_000);
    context.expect(running.daemon.actor.getSnapshot().hasTag('serving')).toBe(false);
    fixture.proxy.redirect(fixture.mesh.url);
    fixture.proxy.cut();
    context.expect(texts(await bob.read(1, 20_000))).toEqual(['meanwhile']);
    await until(
      () => running.daemon.actor.system.get('timer-writer')?.getSnapshot().hasTag('serving'),
      () => running.state(),
    );
    context.expect(running.daemon.tally.get('lanes.given-up')).toBe(0);
    context.expect(running.journal.lines().filter((line) => line.startsWith('✗'))).toEqual([]);
  });
});

describe('a broker whose disk is full', () => {
  it('the daemon pauses while the broker’s disk is full, and resumes when the broker is back with room', async (context) => {
    const fixture = await open(context);
    const [alice, bob] = [await Agent.add(fixture.mesh, 'alice'), await Agent.add(fixture.mesh, 'bob')];
    const running = await serving(fixture, {
      ...QUICK,
      COTAL_DELIVERY_BROKER_GONE_MS: '60000',
      COTAL_DELIVERY_BROKER_GONE_BACKSTOP_MS: '120000',
      COTAL_DELIVERY_LEASE_RENEW_MS: '300',
      COTAL_DELIVERY_EFFECT_TIMEOUT_MS: '1000',
    });
    await bob.join('team');
    await alice.post('team', { text: 'before' });
    context.expect(texts(await bob.read(1, 20_000))).toEqual(['before']);
    // No file of the broker may grow beyond one byte: the kernel refuses its writes as it does on a full disk.
    execFileSync('prlimit', ['--pid', String(fixture.mesh.pid()), '--fsize=1:1']);
    await until(
      () => running.journal.count('daemon.quiesced') > 0,
      () => running.state(),
    );
    await fixture.mesh.killBroker();
    await fixture.mesh.startBroker();
    await running.started();
    await alice.post('team', { text: 'after' });
    // The confirmation of the first one may not have reached the disk: then it comes once more.
    await until(
      async () => texts(await bob.read(1, 1_000)).includes('after'),
      () => running.state(),
    );
    context.expect(running.journal.lines().filter((line) => line.startsWith('✗'))).toEqual([]);
  });
});

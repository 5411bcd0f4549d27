/**
 * The life of the daemon's credential on a real broker. Longer than 300 lines: one set-up serves renewal, reload and expiry.
 */

import { encodeUser } from '@nats-io/jwt';
import { describe, expect, it, vi } from 'vitest';
import { inboxPrefix, permissionsOf } from '../../../src/domain/auth/permissions.ts';
import type { ArgsOf } from '../../../src/domain/wire/rail.ts';
import { type Credential, credsText, fingerprintOf, newPair } from '../../../src/services/credential.ts';
import { planeOf } from '../../../src/services/local/keys/auth-store.ts';
import { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import { askRail } from '../../../src/services/nats/rails/rail-client.ts';
import { Agent, texts } from '../../support/delivery/agent.ts';
import { type Fixture, open } from '../../support/delivery/outage.ts';
import { type Stored, startStored } from '../../support/delivery/stored.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';
import { until } from '../../support/until.ts';

/** Scaled down: a window of 2 s. The backstop leaves a busy machine the time to renew. */
const QUICK = {
  COTAL_DELIVERY_BROKER_GONE_MS: '2000',
  COTAL_DELIVERY_BROKER_GONE_BACKSTOP_MS: '25000',
  COTAL_DELIVERY_PING_INTERVAL_MS: '500',
  COTAL_DELIVERY_CREDENTIAL_RETRY_MS: '200',
  COTAL_DELIVERY_RENEWAL_RETRY_MS: '200',
  COTAL_DELIVERY_RENEWAL_RETRY_LIMIT_MS: '1000',
};
const EXPIRED = '! delivery: credential expired, awaiting proved renewal';
/** Long enough to start a daemon with, short enough to wait for its end. */
const SHORT_S = 9;

async function start({ mesh, proxy, ends }: Fixture, credential: Credential, env: Record<string, string> = {}) {
  const running = await startStored(mesh, { credential, server: proxy.url, env: { ...QUICK, ...env } });
  ends.push(() => running.stop());
  await running.started();
  return running;
}
const short = (mesh: Mesh) => mesh.credsFor('delivery', { lifeS: SHORT_S });
const renewalOf = (mesh: Mesh, { pair }: Credential, lifeS = 3600) => mesh.credsFor('delivery', { pair, lifeS });
const endOf = ({ claims }: Credential) => (claims.exp ?? 0) * 1000;
const passed = (credential: Credential, running: Stored) =>
  until(
    () => Date.now() > endOf(credential) + 300,
    () => running.state(),
    SHORT_S * 1000 + 5_000,
  );
const presentedAs = ({ callers }: Fixture, credential: Credential) =>
  callers.presented.filter(({ jwt }) => jwt === credential.jwt);

async function reload(mesh: Mesh, args: ArgsOf<'reloadCreds'>, timeoutMs = 10_000) {
  const credential = await mesh.credsFor('manager');
  const broker = new GatedBroker({
    connection: await mesh.connect(credential),
    inboxPrefix: inboxPrefix(credential.publicKey),
    gate: () => undefined,
    timeoutMs,
  });
  return askRail({ broker, space: mesh.space, principal: 'local.manager', op: 'reloadCreds', args });
}

/** A delivery credential of the same account, signed by a key that the broker does not know. */
async function forged(mesh: Mesh): Promise<Credential> {
  const good = await mesh.credsFor('delivery');
  const rights = permissionsOf({ profile: 'delivery', space: mesh.space }, good.publicKey);
  const jwt = await encodeUser(
    'local.delivery',
    good.pair,
    planeOf(mesh.keys).account,
    { pub: { allow: [...rights.publish], deny: [] }, sub: { allow: [...rights.subscribe], deny: [] } },
    { signer: newPair('account'), exp: Math.floor(Date.now() / 1000) + 3600 },
  );
  return { ...good, jwt };
}

describe.concurrent('a credential that expires', () => {
  it('the daemon logs an expired credential, never presents it again, and resumes with a renewed one', async (test) => {
    const fixture = await open(test);
    const [alice, bob] = [await Agent.add(fixture.mesh, 'alice'), await Agent.add(fixture.mesh, 'bob')];
    const old = await short(fixture.mesh);
    const running = await start(fixture, old);
    await bob.join('team');
    await until(
      () => running.journal.count('credential.expired') === 1,
      () => running.state(),
    );
    const before = presentedAs(fixture, old).length;
    expect(presentedAs(fixture, old).every(({ atMs }) => atMs < endOf(old))).toBe(true);
    // The store still has the old one: it is looked at, and nothing is dialled.
    const told = running.journal.count('credential.not-renewed');
    await until(
      () => running.journal.count('credential.not-renewed') >= told + 2,
      () => running.state(),
    );
    const renewed = await renewalOf(fixture.mesh, old);
    running.keep(renewed);
    await running.serving();
    expect(presentedAs(fixture, old)).toHaveLength(before);
    expect(presentedAs(fixture, renewed).map(({ name }) => name)).toEqual(
      expect.arrayContaining(['delivery-proof', 'delivery']),
    );
    expect(running.journal.lines().filter((line) => line === EXPIRED)).toHaveLength(1);
    expect(running.journal.count('broker.gone')).toBe(0);
    await alice.post('team', { text: 'after the renewal' });
    expect(texts(await bob.read(1, 10_000))).toEqual(['after the renewal']);
  });

  it('the daemon accepts a credential with a different key after its own has expired', async (test) => {
    const fixture = await open(test);
    const bob = await Agent.add(fixture.mesh, 'bob');
    const old = await short(fixture.mesh);
    const running = await start(fixture, old);
    await until(
      () => running.journal.count('credential.expired') === 1,
      () => running.state(),
    );
    running.keep(await fixture.mesh.credsFor('delivery'));
    await running.serving();
    expect((await bob.asked('pendingCount', {})).pending).toBe(0);
  });

  it('the daemon exits 1 and names its expired credential as the cause when no renewal comes, even if the broker is gone', async (test) => {
    const fixture = await open(test);
    const running = await start(fixture, await short(fixture.mesh), {
      COTAL_DELIVERY_BROKER_GONE_BACKSTOP_MS: '4000',
    });
    await until(
      () => running.journal.count('credential.expired') === 1,
      () => running.state(),
    );
    await fixture.mesh.killBroker();
    expect(await running.ended).toMatchObject({ end: 'credential-lapsed', code: 1 });
    const lines = running.journal.lines();
    expect(lines).toContain('✗ delivery: credential expired without renewal');
    expect(lines.join('\n')).not.toContain('broker connection unavailable');
  });

  it('the daemon does not present a credential that expired during an outage, and waits for its renewal', async (test) => {
    const fixture = await open(test);
    const old = await short(fixture.mesh);
    const running = await start(fixture, old, { COTAL_DELIVERY_BROKER_GONE_MS: '20000' });
    await fixture.mesh.killBroker();
    await passed(old, running);
    const before = presentedAs(fixture, old).length;
    await fixture.mesh.startBroker();
    await until(
      () => running.journal.count('credential.expired') === 1,
      () => running.state(),
    );
    running.keep(await renewalOf(fixture.mesh, old));
    await running.serving();
    expect(presentedAs(fixture, old)).toHaveLength(before);
  });

  it('the daemon exits with the reason broker-gone when it has a renewed credential but cannot reconnect', async (test) => {
    const fixture = await open(test);
    const old = await short(fixture.mesh);
    const running = await start(fixture, old);
    await until(
      () => running.journal.count('credential.expired') === 1,
      () => running.state(),
    );
    fixture.callers.refuse('delivery');
    running.keep(await renewalOf(fixture.mesh, old));
    expect(await running.ended).toMatchObject({ end: 'broker-gone', code: 1 });
    expect(
      running.journal
        .names()
        .filter((name) => ['credential.adopted', 'credential.not-dialled', 'broker.gone'].includes(name))[0],
    ).toBe('credential.adopted');
  });
});

describe.concurrent('re-reading the credential at 75 % of its lifetime', () => {
  it('the daemon adopts a renewed credential before the old one expires, and keeps delivering', async (test) => {
    const fixture = await open(test);
    const [alice, bob] = [await Agent.add(fixture.mesh, 'alice'), await Agent.add(fixture.mesh, 'bob')];
    // Long enough that also a busy machine has the last quarter of it to adopt the renewal in.
    const lifeS = 20;
    const old = await fixture.mesh.credsFor('delivery', { lifeS });
    const running = await start(fixture, old);
    await bob.join('team');
    const renewed = await renewalOf(fixture.mesh, old);
    running.keep(renewed);
    await until(
      () => running.journal.count('credential.adopted') === 1,
      () => running.state(),
    );
    expect(Date.now()).toBeGreaterThanOrEqual(endOf(old) - lifeS * 250 - 1_000);
    await passed(old, running);
    await running.serving();
    expect(running.journal.count('credential.expired')).toBe(0);
    expect(running.journal.lines()).toContain(`• delivery: renewed credential adopted (${fingerprintOf(renewed.jwt)})`);
    await alice.post('team', { text: 'still there' });
    expect(texts(await bob.read(1, 10_000))).toEqual(['still there']);
  });

  it('while its stored credential is still the old one, the daemon warns and keeps checking without opening a new connection', async (test) => {
    const fixture = await open(test);
    const running = await start(fixture, await fixture.mesh.credsFor('delivery', { lifeS: 14 }), {
      COTAL_DELIVERY_CREDENTIAL_RETRY_MS: '20',
      COTAL_DELIVERY_CREDENTIAL_RETRY_LIMIT_MS: '20',
    });
    const { accepted } = fixture.proxy;
    // Without the limit, the credential would expire before the ninth read.
    await until(
      () => running.journal.count('credential.not-renewed') >= 9,
      () => running.state(),
      30_000,
    );
    expect(fixture.proxy.accepted).toBe(accepted);
    expect(running.journal.lines()).toContain('! delivery: credential not renewed: it is still the same');
  });
});

describe('reloading the daemon’s credential', () => {
  it('the reloadCreds request makes the daemon reconnect once with the new credential and keep serving', async (test) => {
    const fixture = await open(test);
    const bob = await Agent.add(fixture.mesh, 'bob');
    const old = await fixture.mesh.credsFor('delivery');
    const running = await start(fixture, old);
    const renewed = await renewalOf(fixture.mesh, old);
    running.keep(renewed);
    const fingerprint = fingerprintOf(renewed.jwt);
    expect(await reload(fixture.mesh, { expected: fingerprint })).toEqual({
      kind: 'answered',
      data: { adopted: true, fingerprint },
    });
    await until(
      () => running.daemon.actor.getSnapshot().context.connection === 2,
      () => running.state(),
    );
    expect(presentedAs(fixture, renewed).map(({ name }) => name)).toContain('delivery');
    await running.started();
    expect((await bob.asked('pendingCount', {})).pending).toBe(0);
    // Again: it is the one in use.
    const { accepted } = fixture.proxy;
    expect(await reload(fixture.mesh, { expected: fingerprint })).toMatchObject({ data: { adopted: true } });
    expect(fixture.proxy.accepted).toBe(accepted);
    expect(running.daemon.actor.getSnapshot().context.connection).toBe(2);
  });

  it.for([
    [
      'is not the one that the request names',
      'reload.other',
      async (mesh: Mesh) => ({ kept: await mesh.credsFor('delivery'), expected: 'f'.repeat(64) }),
    ],
    ['is rejected by the broker', 'reload.unproved', async (mesh: Mesh) => ({ kept: await forged(mesh) })],
    [
      'lacks the daemon’s permissions',
      'reload.unproved',
      async (mesh: Mesh) => ({ kept: await mesh.credsFor('manager') }),
    ],
    ['cannot be parsed', 'reload.unusable', async () => ({ kept: 'no credential', expected: 'f'.repeat(64) })],
    ['is missing', 'reload.unusable', async () => ({ kept: undefined, expected: 'f'.repeat(64) })],
    [
      'belongs to another account',
      'reload.unusable',
      async () => {
        const other = await startMesh({ provisioned: false });
        const kept = await other.credsFor('delivery');
        await other.dispose();
        return { kept };
      },
    ],
  ] as const)(
    'the daemon refuses a credential reload and keeps its connection when the stored credential %s',
    async ([, code, make], test) => {
      const fixture = await open(test);
      const running = await start(fixture, await fixture.mesh.credsFor('delivery'));
      const made: { kept: Credential | string | undefined; expected?: string } = await make(fixture.mesh);
      running.keep(made.kept);
      const expected = made.expected ?? fingerprintOf((made.kept as Credential).jwt);
      expect(await reload(fixture.mesh, { expected })).toMatchObject({ kind: 'refused', code });
      expect(running.journal.count('credential.adopted')).toBe(0);
      expect(running.journal.count('daemon.quiesced')).toBe(0);
      expect(running.daemon.actor.getSnapshot().context.connection).toBe(1);
      await running.started();
    },
  );

  it('the daemon refuses to reload its credential until it has finished starting', async (test) => {
    const fixture = await open(test);
    let bind: (() => void) | undefined;
    const { api } = GatedBroker.prototype;
    const held = vi.spyOn(GatedBroker.prototype, 'api').mockImplementation(async function (
      this: GatedBroker,
      subject,
      body,
      schema,
    ) {
      if (subject.startsWith('CONSUMER.CREATE.KV_cotal_delivery_'))
        await new Promise<void>((go) => {
          bind = go;
        });
      return api.call(this, subject, body, schema) as never;
    });
    const old = await fixture.mesh.credsFor('delivery');
    const running = await startStored(fixture.mesh, { credential: old, server: fixture.proxy.url, env: QUICK });
    fixture.ends.push(() => running.stop());
    await running.serving();
    const renewed = await renewalOf(fixture.mesh, old);
    running.keep(renewed);
    const expected = fingerprintOf(renewed.jwt);
    const refused = await reload(fixture.mesh, { expected });
    expect(refused).toMatchObject({ kind: 'refused', code: 'reload.starting' });
    expect(JSON.stringify(refused)).toContain('has not finished starting');
    expect(presentedAs(fixture, renewed)).toEqual([]);
    (
      await until(
        () => bind,
        () => running.state(),
      )
    )();
    held.mockRestore();
    await running.started();
    expect(await reload(fixture.mesh, { expected })).toMatchObject({ data: { adopted: true } });
  });

  it('the daemon refuses a credential reload in time when the secret store hangs, and accepts a later one', async (test) => {
    const fixture = await open(test);
    const running = await start(fixture, await fixture.mesh.credsFor('delivery'), {
      COTAL_DELIVERY_CREDENTIAL_FLIGHT_MS: '2500',
    });
    running.hang();
    const both = await Promise.all([
      reload(fixture.mesh, { expected: 'a'.repeat(64) }),
      reload(fixture.mesh, { expected: 'b'.repeat(64) }),
    ]);
    expect(both).toMatchObject([
      { kind: 'refused', code: 'reload.unusable' },
      { kind: 'refused', code: 'reload.unusable' },
    ]);
    running.unhang();
    const renewed = await fixture.mesh.credsFor('delivery');
    running.keep(renewed);
    expect(await reload(fixture.mesh, { expected: fingerprintOf(renewed.jwt) })).toMatchObject({
      data: { adopted: true },
    });
  });
});

describe('a daemon’s start with a bad credential', () => {
  it.for([
    [
      'signed by a key that was rotated away',
      forged,
      'does not accept the delivery credential delivery.creds: authorization violation',
      1,
    ],
    ['that is expired', (mesh: Mesh) => mesh.credsFor('delivery', { lifeS: -5 }), 'delivery.creds expired at', 0],
    ['that cannot be read', async () => '-----BEGIN', 'cannot read the credential delivery.creds', 0],
  ] as const)(
    'a daemon with a credential %s fails to start, says why, and leaves no connection',
    async ([, make, message, dials], test) => {
      const fixture = await open(test);
      const running = await startStored(fixture.mesh, {
        credential: await make(fixture.mesh),
        server: fixture.proxy.url,
        env: QUICK,
      });
      const end = await running.ended;
      expect(end).toMatchObject({ end: 'refused', code: 1 });
      expect(end.message).toContain(message);
      expect(fixture.proxy.accepted).toBe(dials);
      await until(
        () => fixture.proxy.open === 0,
        () => `${fixture.proxy.open} connections are left`,
      );
      expect(end.message).not.toContain(credsText(await fixture.mesh.credsFor('delivery')).slice(0, 40));
    },
  );
});

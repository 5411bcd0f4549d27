/** The rail for managers on a real daemon over a real broker: who is connected, who is evicted, which store is re-read. */
import { renameSync, rmSync } from 'node:fs';
import { beforeEach, describe, expect, it } from 'vitest';
import { inboxPrefix } from '../../../src/domain/auth/permissions.ts';
import { attestationText, proofText } from '../../../src/domain/manager/store-proof.ts';
import { leaseRowSchema } from '../../../src/domain/wire/rows.ts';
import { buckets, LEASE_KEY } from '../../../src/domain/wire/subjects.ts';
import { isSignedBy } from '../../../src/services/credential.ts';
import { credsPath, keepCreds, openCreds } from '../../../src/services/local/keys/mint.ts';
import { readRow } from '../../../src/services/nats/rows/rows.ts';
import { readSubscribers } from '../../../src/services/nats/system/subscribers.ts';
import { deliverySuite } from '../../support/delivery/suite.ts';
import { type Ask, managerOf, revoke } from '../../support/manager/ask.ts';
import { secondServer, systemUser } from '../../support/manager/system-user.ts';
import { until } from '../../support/until.ts';

const suite = deliverySuite();
let ask: Ask;
beforeEach(async () => {
  ({ ask } = await managerOf(suite.mesh));
});

const connected = async (name: string) => {
  const { credential } = await suite.mesh.addAgent({ name });
  return { credential, connection: await suite.mesh.connect(credential) };
};

/** Resolves when a sweep has seen a connection of this principal. */
async function untilLive(principal: string): Promise<void> {
  let last: unknown;
  await until(
    async () => {
      const answer = await ask('principalLiveness', { principal });
      last = answer;
      return answer.kind === 'answered' && answer.data.liveness === 'live';
    },
    () => last,
  );
}

describe('eviction', () => {
  it('evicting revoked agents closes all their connections and leaves other agents connected', async () => {
    const [alice, bob, carol] = [await connected('alice'), await connected('bob'), await connected('carol')];
    await suite.mesh.connect(alice.credential);
    await revoke(suite.mesh, alice.credential);
    const before = suite.running.daemon.tally.get('sweep.scans');
    const answer = await ask('evictPrincipals', { principals: ['local.alice', 'local.nobody'] });
    expect(answer).toMatchObject({ kind: 'answered' });
    if (answer.kind !== 'answered') return;
    expect(
      answer.data.results.map(({ principal, verifiedGone, scanComplete, remaining }) => [
        principal,
        verifiedGone,
        scanComplete,
        remaining,
      ]),
    ).toEqual([
      ['local.alice', true, true, 0],
      ['local.nobody', true, true, 0],
    ]);
    expect(suite.running.daemon.tally.get('sweep.scans') - before).toBeLessThanOrEqual(2);
    await until(() => alice.connection.isClosed(), 'the connection of alice');
    expect([bob.connection.isClosed(), carol.connection.isClosed()]).toEqual([false, false]);
    expect(await ask('principalLiveness', { principal: 'local.bob' })).toMatchObject({ data: { liveness: 'live' } });
  });

  it('an eviction reports a client as still connected when it reconnects with an unrevoked credential', async () => {
    const { connection } = await connected('alice');
    let last: unknown;
    // How soon the client is back is its own affair: a sweep that is over before has not seen it.
    const answer = await until(
      async () => {
        await connection.flush();
        const asked = await ask('evictPrincipals', { principals: ['local.alice'] });
        last = asked;
        return asked.kind === 'answered' && asked.data.results[0]?.remaining === 1 && asked;
      },
      () => last,
    );
    expect(answer).toMatchObject({
      kind: 'answered',
      data: {
        results: [
          {
            kicked: 1,
            remaining: 1,
            verifiedGone: false,
            scanComplete: true,
            note: 'it has connected again: its credential was not revoked, or a newer one is in use',
          },
        ],
      },
    });
    expect(connection.isClosed()).toBe(false);
  });

  it('evicting an agent does not disconnect a client that connects with a newer credential meanwhile', async () => {
    const old = await connected('alice');
    await revoke(suite.mesh, old.credential);
    // Revoking ends its connection: a second one of the same principal is what the sweep meets.
    const stays = await suite.mesh.connect(
      await suite.mesh.credsFor('manager', { name: 'local.alice', principal: 'local.x' }),
    );
    const newer = await suite.mesh.credsFor('manager', { name: 'local.alice', principal: 'local.y' });
    const spy = await systemUser(suite.mesh);
    let connecting: ReturnType<typeof suite.mesh.connect> | undefined;
    const kicks: number[] = [];
    spy.subscribe('$SYS.REQ.SERVER.*.KICK', {
      callback: (_, message) => {
        kicks.push(message.json<{ cid: number }>().cid);
        connecting ??= suite.mesh.connect(newer);
      },
    });
    await spy.flush();
    await ask('evictPrincipals', { principals: ['local.alice'] });
    const newcomer = await connecting;
    expect(newcomer?.isClosed()).toBe(false);
    expect(kicks).not.toContain(newcomer?.info?.client_id);
    expect(kicks.length).toBeGreaterThan(0);
    await stays.close();
  });

  it('an eviction is reported as unverified when a server sends only part of its list of connections', async () => {
    const { credential } = await suite.mesh.addAgent({ name: 'elsewhere' });
    const connections = [{ cid: 9, authorized_user: credential.publicKey, jwt: credential.jwt }];
    await secondServer(suite.mesh, ({ offset }) =>
      offset === 0 ? { server: { id: 'NSECOND' }, data: { offset, total: 1_025, connections } } : undefined,
    );
    const answer = await ask('evictPrincipals', { principals: ['local.alice'] });
    expect(answer).toMatchObject({
      data: { results: [{ verifiedGone: false, scanComplete: false, note: 'server NSECOND still owes a page' }] },
    });
    expect(await ask('principalLiveness', { principal: 'local.alice' })).toMatchObject({
      data: { liveness: 'unknown' },
    });
  });

  it('an eviction is reported as unverified when a server that answered earlier no longer lists its connections', async () => {
    const { credential } = await suite.mesh.addAgent({ name: 'elsewhere' });
    const connections = [{ cid: 9, authorized_user: credential.publicKey, jwt: credential.jwt }];
    let isSilent = false;
    await secondServer(suite.mesh, () =>
      isSilent ? undefined : { server: { id: 'NSECOND' }, data: { offset: 0, total: 1, connections } },
    );
    await untilLive('local.elsewhere');
    isSilent = true;
    expect(await ask('evictPrincipals', { principals: ['local.elsewhere'] })).toMatchObject({
      data: { results: [{ verifiedGone: false, scanComplete: false, note: 'server NSECOND did not answer' }] },
    });
    expect(await ask('principalLiveness', { principal: 'local.elsewhere' })).toMatchObject({
      data: { liveness: 'unknown', note: 'server NSECOND did not answer' },
    });
  });

  it('evicting an agent also closes a connection that only the second scan of connections found', async () => {
    const { credential } = await suite.mesh.addAgent({ name: 'elsewhere' });
    let connections = [{ cid: 9, authorized_user: credential.publicKey, jwt: credential.jwt }];
    const kicked = await systemUser(suite.mesh);
    kicked.subscribe('$SYS.REQ.SERVER.NSECOND.KICK', {
      callback: (_, message) => {
        connections = [];
        message.respond(JSON.stringify({ server: { id: 'NSECOND' } }));
      },
    });
    await kicked.flush();
    let silentAt = Number.NaN;
    const second = await secondServer(suite.mesh, (_, nth) => {
      const data = { offset: 0, total: connections.length, connections };
      return nth === silentAt ? undefined : { server: { id: 'NSECOND' }, data };
    });
    await untilLive('local.elsewhere');
    silentAt = second.asked;
    expect(await ask('evictPrincipals', { principals: ['local.elsewhere'] })).toMatchObject({
      data: { results: [{ kicked: 1, remaining: 0, verifiedGone: true, scanComplete: true }] },
    });
  });

  it('evicting agents is refused while evictor.creds is missing, names the file, and disconnects nobody', async () => {
    const { connection } = await connected('alice');
    const path = credsPath(suite.mesh.root, suite.mesh.space, 'evictor');
    renameSync(path, `${path}.away`);
    const answer = await ask('evictPrincipals', { principals: ['local.alice'] });
    expect(answer).toMatchObject({
      kind: 'refused',
      code: 'rail.not-wired',
      message: expect.stringContaining('evictPrincipals is not available on this daemon: evictor.creds is missing'),
    });
    expect(await ask('principalLiveness', { principal: 'local.alice' })).toMatchObject({ data: { liveness: 'live' } });
    renameSync(`${path}.away`, path);
    expect(await ask('evictPrincipals', { principals: ['local.nobody'] })).toMatchObject({ kind: 'answered' });
    expect(connection.isClosed()).toBe(false);
  });

  it.each([
    ['is missing', 'observer.creds is missing', async (path: string) => rmSync(path)],
    [
      "is another account's",
      'observer.creds may not look at account',
      async (path: string) =>
        keepCreds(path, await suite.mesh.credsFor('observer', { account: suite.mesh.operator.system.publicKey })),
    ],
    [
      'has expired',
      'observer.creds expired at',
      async (path: string) => keepCreds(path, await suite.mesh.credsFor('observer', { lifeS: -10 })),
    ],
  ])(
    'the daemon refuses eviction and liveness requests when its credential for listing connections %s',
    async (_, reason, spoil) => {
      await spoil(credsPath(suite.mesh.root, suite.mesh.space, 'observer'));
      for (const answer of [
        await ask('evictPrincipals', { principals: ['local.alice'] }),
        await ask('principalLiveness', { principal: 'local.alice' }),
      ]) {
        expect(answer).toMatchObject({ kind: 'refused', message: expect.stringContaining(reason) });
      }
    },
  );

  it.each([
    ['nobody', [], 'principals: '],
    ['257 principals', Array.from({ length: 257 }, (_, i) => `local.a${i}`), 'principals: '],
    ['an invalid principal', ['local'], 'principals.0: not a principal (owner.actor)'],
    ['a principal twice', ['a.b', 'a.b'], 'a.b is named twice'],
    ['the daemon itself', ['local.delivery'], 'local.delivery is this daemon itself'],
  ])('the daemon refuses to evict a list of agents that names %s', async (_, principals, message) => {
    const answer = await ask('evictPrincipals', { principals });
    expect(answer).toMatchObject({ kind: 'refused', message: expect.stringContaining(message) });
  });
});

describe('the manager’s check that the daemon uses its credential store', () => {
  it('the daemon tells the manager where its credential is stored, in an answer signed with the key in its lease row', async () => {
    const challenge = 'c'.repeat(32);
    const answer = await ask('reloadStoreIdentity', { challenge });
    const { connection } = await managerOf(suite.mesh);
    const read = await readRow({ connection, bucket: buckets(suite.mesh.space).delivery, key: LEASE_KEY });
    if (answer.kind !== 'answered' || read.kind !== 'found') throw new Error(JSON.stringify([answer, read]));
    const row = leaseRowSchema.parse(JSON.parse(Buffer.from(read.data).toString()));
    const { identity, incarnation, signature } = answer.data;
    expect(identity).toEqual({ kind: 'fs', root: suite.mesh.root });
    expect([answer.data.challenge, incarnation]).toEqual([challenge, row.incarnation]);
    const { space } = suite.mesh;
    expect(isSignedBy(row.proofKey, proofText({ space, incarnation, challenge, identity }), signature)).toBe(true);
    const seed = openCreds(credsPath(suite.mesh.root, space, 'delivery'));
    const attested = attestationText({ space, holder: row.holder, incarnation, proofKey: row.proofKey });
    expect(isSignedBy(seed?.publicKey ?? '', attested, row.proofAttestation)).toBe(true);
  });

  it('the daemon refuses to tell where its credential is stored when the request’s challenge is too short to sign', async () => {
    expect(await ask('reloadStoreIdentity', { challenge: 'x' })).toMatchObject({
      kind: 'refused',
      message: expect.stringContaining('reloadStoreIdentity: challenge: '),
    });
  });
});

describe('who is subscribed', () => {
  const read = async () => {
    const credential = await suite.mesh.credsFor('observer');
    return readSubscribers({
      connection: await suite.mesh.connect(credential),
      inboxPrefix: inboxPrefix(credential.publicKey),
      account: suite.mesh.keys.account.publicKey,
    });
  };

  it('the list of a broker’s subscribers shows a connected agent with the subject that it subscribed to', async () => {
    const { credential, connection } = await connected('alice');
    connection.subscribe(`${inboxPrefix(credential.publicKey)}.there`);
    await connection.flush();
    const answer = await read();
    if (answer.kind !== 'read') throw new Error(answer.why);
    const alice = answer.subscribers.find(({ user }) => user === credential.publicKey);
    expect(alice?.subjects).toContain(`${inboxPrefix(credential.publicKey)}.there`);
  });

  it('listing subscribers reports "incomplete" when a server sends only part of its list of connections', async () => {
    const connections = Array.from({ length: 1_024 }, (_, n) => ({ cid: n + 1, authorized_user: 'U', jwt: '' }));
    await secondServer(suite.mesh, ({ offset }) =>
      offset === 0 ? { server: { id: 'NSECOND' }, data: { offset, total: 1_025, connections } } : undefined,
    );
    expect(await read()).toEqual({ kind: 'incomplete', why: 'server NSECOND still owes a page' });
  });
});

import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type Credential, credsText, fingerprintOf, readCreds } from '../../../src/services/credential.ts';
import { operatorKeys, revokeUsers, spaceKeys, spacesOf } from '../../../src/services/local/keys/auth-store.ts';
import { credsPath, keepCreds, mint, openCreds } from '../../../src/services/local/keys/mint.ts';
import { withFileLock } from '../../../src/services/local/processes/file-lock.ts';
import { pushAccounts } from '../../../src/services/nats/system/claims.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';
import { until } from '../../support/until.ts';

let root: string;
let mesh: Mesh | undefined;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'plane3-auth-'));
});
afterEach(async () => {
  await mesh?.dispose();
  mesh = undefined;
  rmSync(root, { recursive: true, force: true });
});
const mode = (path: string) => (statSync(path).mode & 0o777).toString(8);
const auth = () => join(root, '.cotal', 'auth');

describe('the keys of a mesh', () => {
  it('the keys of a space are created once and then reused, also by two concurrent callers', async () => {
    const [one, two] = await Promise.all([1, 2].map(() => spaceKeys({ root, space: 'main', create: true })));
    expect(one?.account.publicKey).toBe(two?.account.publicKey);
    const later = await spaceKeys({ root, space: 'main', create: false });
    expect(later.signing.seed).toBe(one?.signing.seed);
    expect((await spaceKeys({ root, space: 'other', create: true })).account.publicKey).not.toBe(
      one?.account.publicKey,
    );
    expect(spacesOf(root)).toEqual(['main', 'other']);
  });

  it('key files and their folder are readable only by their owner', async () => {
    await spaceKeys({ root, space: 'main', create: true });
    expect(mode(auth())).toBe('700');
    expect(readdirSync(auth()).sort()).toEqual(['operator.json', 'space.6d61696e.json']);
    for (const name of readdirSync(auth())) expect(mode(join(auth(), name))).toBe('600');
  });

  it('loading keys that do not exist fails with a clear error and creates none', async () => {
    await expect(spaceKeys({ root, space: 'main', create: false })).rejects.toThrow('no keys for space main');
    await expect(operatorKeys({ root, create: false })).rejects.toThrow('no keys for the operator');
    expect(readdirSync(root)).toEqual([]);
  });

  it.each([
    ['is not JSON', () => 'SUnonsense{'],
    ['has a damaged seed', (text: string) => text.replace(/"accountSeed": "SA.../, '"accountSeed": "SAAAA')],
    ['lacks a field', (text: string) => text.replace('"revoked"', '"revokedd"')],
  ])('loading keys fails with the path and leaves the key file unchanged when it %s', async (_, damage) => {
    await spaceKeys({ root, space: 'main', create: true });
    const path = join(auth(), 'space.6d61696e.json');
    const damaged = damage(readFileSync(path, 'utf8'));
    writeFileSync(path, damaged);
    const failure = await spaceKeys({ root, space: 'main', create: true }).catch((error: Error) => error.message);
    expect(failure).toContain(path);
    expect(failure).not.toMatch(/S[AOU][A-Z2-7]{10}/);
    expect(readFileSync(path, 'utf8')).toBe(damaged);
  });
});

describe('a credential', () => {
  it('a saved credential reads back unchanged, from a file that only its owner can read', async () => {
    const keys = {
      operator: await operatorKeys({ root, create: true }),
      space: await spaceKeys({ root, space: 'main', create: true }),
    };
    const credential = await mint(keys, { profile: { profile: 'delivery', space: 'main' }, name: 'local.delivery' });
    const path = credsPath(root, 'main', 'delivery');
    expect(path).toBe(join(root, '.cotal', 'space.6d61696e', 'delivery.creds'));
    expect(openCreds(path)).toBeUndefined();
    keepCreds(path, credential);
    expect(mode(path)).toBe('600');
    expect(openCreds(path)?.publicKey).toBe(credential.publicKey);
    expect(openCreds(path)?.claims).toMatchObject({ name: 'local.delivery', sub: credential.publicKey });
    const life = (credential.claims.exp ?? 0) - credential.claims.iat;
    expect(Math.abs(life - 24 * 3600)).toBeLessThanOrEqual(1);
    expect(fingerprintOf(credential.jwt)).toMatch(/^[0-9a-f]{64}$/);
  });

  it.each([
    ['is empty', () => '', 'no user JWT'],
    ['has no key', (text: string) => text.slice(0, text.indexOf('-----BEGIN USER')), 'no key seed'],
    ['has a damaged JWT', (text: string) => text.replace(/eyJ[\w-]+\./, 'eyJxx.'), 'not a user JWT'],
    ['has a damaged key', (text: string) => text.replace(/\nSU..../, '\nSUAAAA'), 'not a user key'],
  ])('reading a credential file that %s fails with its path and no secret in the error', async (_, damage, reason) => {
    const keys = { operator: await operatorKeys({ root, create: true }) };
    const text = credsText(await mint(keys, { profile: { profile: 'claims' }, name: 'local.claims' }));
    const damaged = reason === 'not a user JWT' ? text.replace(/^[\w-]+\.[\w-]+\./m, 'a.b.') : damage(text);
    const read = () => readCreds(damaged, '/some/where.creds');
    expect(read).toThrow(`cannot read the credential /some/where.creds: it`);
    expect(read).toThrow(reason);
    expect(read).not.toThrow(/SU[A-Z2-7]{10}/);
  });

  it('a credential is rejected when its JWT and its key belong to different users', async () => {
    const keys = { operator: await operatorKeys({ root, create: true }) };
    const claims = () => mint(keys, { profile: { profile: 'claims' }, name: 'local.claims' });
    const [one, two] = [await claims(), await claims()];
    const mixed = credsText({ jwt: one.jwt, pair: two.pair });
    expect(() => readCreds(mixed, 'x')).toThrow('its JWT belongs to another key');
  });

  it('a credential that is too large for the broker is not minted', async () => {
    const keys = {
      operator: await operatorKeys({ root, create: true }),
      space: await spaceKeys({ root, space: 'main', create: true }),
    };
    const member = { owner: 'local', actor: 'a', uid: 'a'.repeat(26) };
    const read = Array.from({ length: 100 }, (_, i) => `${'x'.repeat(100)}.c${i}`);
    const profile = { profile: 'agent', space: 'main', member, read, post: [] } as const;
    await expect(mint(keys, { profile, name: 'local.a' })).rejects.toThrow(/credential of local\.a would be \d+ bytes/);
  });

  it('the broker accepts a credential close to the largest size that can be minted', async () => {
    mesh = await startMesh();
    const read = Array.from({ length: 98 }, (_, i) => `${'x'.repeat(73)}.c${i}`);
    const alice = await mesh.addAgent({ name: 'alice', read });
    expect(alice.credential.jwt.length).toBeGreaterThan(14_000);
    expect((await mesh.connect(alice.credential)).isClosed()).toBe(false);
  });
});

describe('revocations and account updates', () => {
  it('a revoked user is locked out at once and after a broker restart, and other users are not', async () => {
    mesh = await startMesh();
    const [alice, bob] = [await mesh.addAgent({ name: 'alice' }), await mesh.addAgent({ name: 'bob' })];
    const claims = await mesh.connect('claims');
    const { answer } = await revokeUsers({
      root: mesh.root,
      space: 'main',
      users: [alice.credential.publicKey],
      at: alice.credential.claims.iat,
      push: (keys) => pushAccounts(claims, keys),
    });
    expect(answer).toEqual({ kind: 'accepted' });
    await expect(mesh.connect(alice.credential)).rejects.toThrow(/authorization/i);
    await (await mesh.connect(bob.credential)).close();
    await mesh.restartBroker();
    await expect(mesh.connect(alice.credential)).rejects.toThrow(/authorization/i);
  });

  it('a revocation that could not be sent to the broker takes effect at the next broker start', async () => {
    mesh = await startMesh();
    const alice = await mesh.addAgent({ name: 'alice' });
    const push = () => Promise.resolve({ kind: 'failed' } as const);
    const users = [alice.credential.publicKey];
    await revokeUsers({ root: mesh.root, space: 'main', users, at: alice.credential.claims.iat, push });
    await (await mesh.connect(alice.credential)).close();
    await mesh.restartBroker();
    await expect(mesh.connect(alice.credential)).rejects.toThrow(/authorization/i);
  });

  it('a revocation is dropped an hour after its credential expired, and kept while the credential is valid', async () => {
    mesh = await startMesh();
    const [short, long] = [await mesh.credsFor('session', { lifeS: 1 }), await mesh.credsFor('session')];
    const agent = (await mesh.addAgent({ name: 'alice' })).credential;
    const at = agent.claims.iat;
    const claims = await mesh.connect('claims');
    const revoke = (users: readonly Credential[], when: number) =>
      revokeUsers({
        root: mesh?.root ?? '',
        space: 'main',
        users: users.map(({ publicKey }) => publicKey),
        at: when,
        ends: new Map(users.flatMap(({ publicKey, claims: { exp } }) => (exp === undefined ? [] : [[publicKey, exp]]))),
        push: (keys) => pushAccounts(claims, keys),
      });
    const first = await revoke([short, long, agent], at);
    expect(Object.keys(first.keys.revoked)).toHaveLength(3);
    const almost = await revoke([], (short.claims.exp ?? 0) + 3_600);
    expect(almost.keys.revoked).toEqual(first.keys.revoked);
    const { keys, answer } = await revoke([], (short.claims.exp ?? 0) + 3_601);
    expect(answer).toEqual({ kind: 'accepted' });
    expect(keys.revoked).toEqual({ [long.publicKey]: at, [agent.publicKey]: at });
    const body = JSON.parse(Buffer.from(keys.accountJwt.split('.')[1] ?? '', 'base64url').toString());
    expect(body.nats.revocations).toEqual(keys.revoked);
    for (const credential of [long, agent]) {
      await expect(mesh.connect(credential)).rejects.toThrow(/authorization/i);
    }
    await until(() => Date.now() > ((short.claims.exp ?? 0) + 1) * 1_000, 'the end of the short one');
    await expect(mesh.connect(short)).rejects.toThrow(/expired|authorization/i);
  });

  it('a permanent revocation stays permanent when the user is revoked again with an expiry', async () => {
    const [operator, space] = [
      await operatorKeys({ root, create: true }),
      await spaceKeys({ root, space: 'main', create: true }),
    ];
    const { publicKey } = await mint(
      { operator, space },
      {
        profile: { profile: 'session', space: 'main', principal: 'local.a' },
        name: 'local.a',
      },
    );
    const of = { root, space: 'main', users: [publicKey], push: async () => {} };
    await revokeUsers({ ...of, at: 100 });
    await revokeUsers({ ...of, at: 200, ends: new Map([[publicKey, 300]]) });
    const { keys } = await revokeUsers({ ...of, users: [], at: 1_000_000 });
    expect(keys.revoked).toEqual({ [publicKey]: 200 });
  });

  it('revoking something that is not a user key fails and leaves the keys of the space intact', async () => {
    await operatorKeys({ root, create: true });
    const before = await spaceKeys({ root, space: 'main', create: true });
    const of = { root, space: 'main', at: 100, push: async () => {} };
    await expect(revokeUsers({ ...of, users: ['U1'] })).rejects.toThrow();
    expect((await spaceKeys({ root, space: 'main', create: false })).accountJwt).toBe(before.accountJwt);
  });

  it('concurrent revocations all take effect', async () => {
    mesh = await startMesh();
    const { root: at, addAgent } = mesh;
    const agents = await Promise.all(['a', 'b', 'c'].map((name) => addAgent({ name })));
    const claims = await mesh.connect('claims');
    await Promise.all(
      agents.map(({ credential }) =>
        revokeUsers({
          root: at,
          space: 'main',
          users: [credential.publicKey],
          at: credential.claims.iat,
          push: (keys) => pushAccounts(claims, keys),
        }),
      ),
    );
    for (const { credential } of agents) await expect(mesh.connect(credential)).rejects.toThrow(/authorization/i);
  });

  it('sending accounts to the broker without the permission is reported as denied, with the subject', async () => {
    mesh = await startMesh();
    const connection = await mesh.connect('observer');
    const outcome = await pushAccounts(connection, mesh.keys);
    expect(outcome).toEqual({
      kind: 'failed',
      failure: { kind: 'denied', subject: '$SYS.REQ.CLAIMS.UPDATE', operation: 'publish' },
    });
  });

  it('the broker rejects a user whose account was signed by a foreign operator, even after that account was uploaded', async () => {
    mesh = await startMesh();
    const keys = {
      operator: await operatorKeys({ root, create: true }),
      space: await spaceKeys({ root, space: 'main', create: true }),
    };
    await pushAccounts(await mesh.connect('claims'), keys.space);
    const profile = { profile: 'provisioner', space: 'main' } as const;
    const stranger = await mint(keys, { profile, name: 'local.stranger' });
    await expect(mesh.connect(stranger)).rejects.toThrow(/authorization/i);
  });

  it('sending the broker an account JWT that it cannot read is reported as refused', async () => {
    mesh = await startMesh();
    const connection = await mesh.connect('claims');
    expect((await pushAccounts(connection, { accountJwt: 'nonsense' })).kind).toBe('refused');
  });
});

/** The id of a boot that is over. */
const BEFORE = 'ffffffff-0000-0000-0000-000000000000';

describe('a lock on a file', () => {
  it('taking a file lock that a running process holds fails with the pid of that process', async () => {
    const path = join(root, 'x');
    await withFileLock({
      path,
      work: async () => {
        const second = withFileLock({ path, work: () => Promise.resolve(), waitMs: 0 });
        await expect(second).rejects.toThrow(`${path} is locked by process ${process.pid}`);
      },
    });
    expect(readdirSync(root)).toEqual([]);
  });

  it.each([
    ['of a process that is gone', () => `${spawnSync('true').pid} -`],
    ['from before a reboot, whose pid now belongs to another process,', () => `${process.pid} ${BEFORE} 1`],
  ])('a file lock %s is taken over', async (_, text) => {
    const path = join(root, 'x');
    symlinkSync(text(), `${path}.lock`);
    expect(await withFileLock({ path, work: () => Promise.resolve('done'), waitMs: 0 })).toBe('done');
    expect(readdirSync(root)).toEqual([]);
  });

  it('a file lock is released when the work that holds the lock throws', async () => {
    const path = join(root, 'x');
    await expect(withFileLock({ path, work: () => Promise.reject(new Error('no')) })).rejects.toThrow('no');
    expect(readdirSync(root)).toEqual([]);
  });
});

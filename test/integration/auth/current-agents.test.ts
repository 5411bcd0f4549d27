/** Only current agents get in, whatever happened to the workspace, its clock or the number of its revocations. */
import { cpSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { connectAgent, textOf } from '../../../src/client/client.ts';
import { ledgerKey, ledgerSchema } from '../../../src/domain/manager/auth-rows.ts';
import { keyFacts } from '../../../src/launcher/doctor/key-facts.ts';
import { checkClock, shareKeys } from '../../../src/launcher/keys.ts';
import { adoptAgents } from '../../../src/manager/adopt-agents.ts';
import {
  addAgent,
  grantAgent,
  type IssuedAgent,
  listAgents,
  openWorkstation,
  resignAgents,
  retire,
  rotateAgent,
  type Workstation,
} from '../../../src/manager/embed.ts';
import { credsText, newPair, readCreds, signJwt } from '../../../src/services/credential.ts';
import { keyring } from '../../../src/services/keys/keyring.ts';
import { revokeAndDisconnect } from '../../../src/services/keys/unknown-credentials.ts';
import { roomIn } from '../../../src/services/local/keys/account-jwt.ts';
import { changeSpace, withNewKey, withRevoked } from '../../../src/services/local/keys/auth-store.ts';
import { mint } from '../../../src/services/local/keys/mint.ts';
import { pushAccounts } from '../../../src/services/nats/system/claims.ts';
import { joinDurably } from '../../support/agents.ts';
import { deliverySuite } from '../../support/delivery/suite.ts';
import { keysPath, letIn, plantRevocations } from '../../support/revocations.ts';

const suite = deliverySuite();
afterEach(() => void vi.useRealTimers());

async function open(root = suite.mesh.root): Promise<Workstation> {
  const station = await openWorkstation({ root, space: 'main', url: suite.mesh.url });
  onTestFinished(() => station.close());
  return station;
}
/** A copy of the workspace as it is now. */
function copy(): string {
  const root = join(suite.mesh.root, 'copy');
  cpSync(join(suite.mesh.root, '.cotal'), join(root, '.cotal'), {
    recursive: true,
    filter: (path) => !path.includes('broker'),
  });
  return root;
}
const add = (station: Workstation, name: string) => addAgent(station, { name, read: ['team.>'], post: ['team.>'] });
const getIn = (...agents: { creds: string }[]) => letIn(suite.mesh.url, ...agents.map(({ creds }) => creds));
const fileOf = ({ credsPath }: IssuedAgent) => ({ creds: readFileSync(credsPath, 'utf8') });
const ringOf = (root = suite.mesh.root) => keyring({ root, space: 'main', dial: { url: suite.mesh.url } });
const keysOf = async (root?: string) => (await ringOf(root).keys()).space;
async function connect({ creds }: { creds: string }) {
  const agent = await connectAgent({ url: suite.mesh.url, creds, journal: { tell: () => {} } });
  onTestFinished(() => agent.close());
  return agent;
}
async function factsOf({ root, dial, connection }: Workstation) {
  const facts = await keyFacts({ root, space: 'main', dial, connection });
  return Object.fromEntries(facts.map((fact) => [fact.name, fact]));
}
/** Makes a ledger row look as earlier versions wrote it. */
async function asReleased({ ports: { rows } }: Workstation, { lifecycleUid, creds }: IssuedAgent): Promise<void> {
  const key = ledgerKey(lifecycleUid, readCreds(creds, '').publicKey);
  const { row, revision } = await rows.read({ key, schema: ledgerSchema });
  await rows.write({ key, value: { ...row, post: undefined, iat: undefined }, expect: revision });
}

describe('an older copy of the workspace', () => {
  it('an older copy of the workspace neither undoes a revocation nor restores a removed permission', async () => {
    const station = await open();
    const [alice, bob, carol] = [await add(station, 'alice'), await add(station, 'bob'), await add(station, 'carol')];
    const older = await open(copy());
    await retire(station.ports, { principal: 'local.bob' });
    await grantAgent(station, { principal: 'local.alice', post: [] });

    await retire(older.ports, { principal: 'local.carol' });
    expect(await getIn(alice, bob, carol, fileOf(alice))).toEqual([false, false, false, true]);
    const granted = await grantAgent(older, { principal: 'local.alice', read: ['>'] });
    expect(granted.post).toEqual([]);
    await ringOf().sync();
    expect(await getIn(carol, granted)).toEqual([false, true]);
  });

  it('an older copy of the workspace learns which signing keys were added and dropped, and signs with the newest', async () => {
    const station = await open();
    const [alice, bob] = [await add(station, 'alice'), await add(station, 'bob')];
    const older = await open(copy());
    await retire(station.ports, { principal: 'local.bob' });
    await resignAgents(station);

    const dave = await add(older, 'dave');
    expect(await getIn(dave, fileOf(alice), alice, bob)).toEqual([true, true, false, false]);
    expect(await keysOf(older.root)).toMatchObject({ revoked: {}, droppedKeys: [0] });
  });

  it('retiring an agent again restores its revocation after an older workspace copy erased it from the broker', async () => {
    const station = await open();
    const bob = await add(station, 'bob');
    const root = copy();
    await retire(station.ports, { principal: 'local.bob' });
    const claims = await suite.mesh.connect('claims');
    // As earlier versions did: without asking what the broker has. Since 2.15.4, the broker refuses a JWT that is older than its own.
    const push = (keys) => {
      const body = JSON.parse(Buffer.from(keys.accountJwt.split('.')[1], 'base64url').toString());
      return pushAccounts(claims, {
        accountJwt: signJwt({ ...body, iat: body.iat + 600 }, suite.mesh.operator.operator),
      });
    };
    await changeSpace({ root, space: 'main', change: (keys) => keys, push });
    expect(await getIn(bob)).toEqual([true]);
    expect((await factsOf(station))['revocations.sent']).toMatchObject({ ok: false, value: { missing: 1 } });

    const older = await open(root);
    expect(await retire(older.ports, { principal: 'local.bob' })).toMatchObject({ end: 'already', shutOut: 1 });
    expect(await getIn(bob)).toEqual([false]);
    expect(await retire(older.ports, { principal: 'local.bob' })).not.toHaveProperty('shutOut');
    expect((await factsOf(station))['revocations.sent']).toMatchObject({ ok: true });
  });
});

it('retiring an agent or rotating its key also locks out a connected credential that is missing from the ledger', async () => {
  const station = await open();
  const bob = await add(station, 'bob');
  const stray = async (actor: string) => {
    const member = { owner: 'local', actor, uid: 'a'.repeat(26) };
    const profile = { profile: 'agent', space: 'main', member, read: ['>'], post: ['>'] } as const;
    const credential = await mint(station.keys, { profile, name: `local.${actor}` });
    await suite.mesh.connect(credential);
    return { creds: credsText(credential) };
  };
  const [late, twin] = [await stray('late'), await stray('bob')];
  await connect(bob);
  const strays = ['local.bob', 'local.late'];
  expect((await factsOf(station))['agents.known']).toMatchObject({ ok: false, value: { strays } });

  expect(await retire(station.ports, { principal: 'local.late' })).toMatchObject({ end: 'retired', shutOut: 1 });
  const rotated = await rotateAgent(station, { principal: 'local.bob' });
  expect(await getIn(late, twin, rotated)).toEqual([false, false, true]);
  expect((await factsOf(station))['agents.known']).toMatchObject({ ok: true });
});

describe('many revocations', () => {
  it('the revocations under an old signing key are dropped once the last agent signed with that key is retired', async () => {
    const station = await open();
    const [old, away] = [await add(station, 'old'), await add(station, 'away')];
    rmSync(away.credsPath);
    await plantRevocations(suite.mesh.root, 1_000);
    const [fresh, brief] = [await add(station, 'fresh'), await add(station, 'brief')];
    const { plane } = await keysOf();
    await retire(station.ports, { principal: 'local.brief' });
    await retire(station.ports, { principal: 'local.old' });
    expect(Object.keys((await keysOf()).revoked)).toHaveLength(1_002);
    expect((await keysOf()).plane?.accountJwt).toBe(plane?.accountJwt);
    expect(await getIn(away, old)).toEqual([true, false]);

    await retire(station.ports, { principal: 'local.away' });
    expect(Object.keys((await keysOf()).revoked)).toEqual([readCreds(brief.creds, '').publicKey]);
    expect(await getIn(fresh, brief, old, away)).toEqual([true, false, false, false]);
  });

  it('a copy of a credential that cotal up re-signed still connects after the file is deleted and a signing key is added', async () => {
    const station = await open();
    const away = await add(station, 'away');
    await plantRevocations(suite.mesh.root, 11_500);
    await shareKeys({ root: station.root, space: 'main', dial: station.dial, journal: { tell: () => {} } });
    const exported = fileOf(away);
    rmSync(away.credsPath);
    await ringOf().change(withNewKey);
    await add(station, 'brief');
    await retire(station.ports, { principal: 'local.brief' });
    expect(await getIn(away, exported)).toEqual([false, true]);
  });

  it('cotal agent resign also replaces the credential of an agent that cotal adopt left on the old signing key', async () => {
    const running = await add(await open(), 'late');
    rmSync(running.credsPath);
    await ringOf().change(withNewKey);
    const station = await open();
    await adoptAgents(station, { at: 0, creds: () => undefined });
    expect(await getIn(running)).toEqual([true]);

    expect((await resignAgents(station)).signed).toEqual([{ principal: 'local.late', credsPath: running.credsPath }]);
    expect(await getIn(running, fileOf(running))).toEqual([false, true]);
  });

  it('with a full revocation list, retiring an agent fails and changes nothing until cotal agent resign makes room', async () => {
    const station = await open();
    const [alice, bob, away] = [await add(station, 'alice'), await add(station, 'bob'), await add(station, 'away')];
    rmSync(away.credsPath);
    await plantRevocations(suite.mesh.root, 11_000);
    await plantRevocations(suite.mesh.root, Math.floor((roomIn(await ringOf().sync()) * 3) / 4 / 70) - 1);
    await ringOf().sync();
    expect((await factsOf(station))['revocations.room']).toMatchObject({ ok: false, value: { percent: 99 } });
    const before = readFileSync(keysPath(suite.mesh.root), 'utf8');
    await expect(retire(station.ports, { principal: 'local.bob' })).rejects.toMatchObject({ code: 'keys.full' });
    await expect(grantAgent(station, { principal: 'local.bob', read: [] })).rejects.toMatchObject({
      code: 'keys.full',
    });
    expect(readFileSync(keysPath(suite.mesh.root), 'utf8') === before).toBe(true);
    expect((await listAgents(station)).at(-1)).toMatchObject({ state: 'active', read: ['team.>'] });

    expect(await resignAgents(station)).toMatchObject({
      signed: [{ credsPath: alice.credsPath }, { credsPath: bob.credsPath }],
      withoutFile: ['local.away'],
      revocations: { after: 0 },
    });
    const resigned = fileOf(bob);
    expect(await retire(station.ports, { principal: 'local.bob' })).toMatchObject({ end: 'retired' });
    const back = await rotateAgent(station, { principal: 'local.away' });
    expect(await getIn(fileOf(alice), back, alice, away, bob, resigned)).toEqual([
      true,
      true,
      false,
      false,
      false,
      false,
    ]);
  });
});

it('granting an agent too many permissions is refused, and the agent still connects and gets its pending posts', async () => {
  const station = await open();
  const [alice, bob] = [await connect(await add(station, 'alice')), await add(station, 'bob')];
  const first = await connect(bob);
  await joinDurably(first, 'team.plan');
  await first.close();
  await alice.post({ channel: 'team.plan', text: 'kept' });

  const read = Array.from({ length: 300 }, (_, nth) => `department${nth}.project${nth}.>`);
  await expect(grantAgent(station, { principal: 'local.bob', read })).rejects.toThrow('the broker accepts at most');
  expect((await listAgents(station)).at(-1)?.read).toEqual(['team.>']);
  expect(await firstPostOf(bob)).toBe('kept');
});

async function firstPostOf(who: { creds: string }): Promise<unknown> {
  const agent = await connect(who);
  for await (const { message } of agent.read({ follow: true })) return textOf(message);
}

describe('key rotation', () => {
  it('rotating an agent’s key revokes the old key and keeps permissions, memberships and pending posts', async () => {
    const station = await open();
    const [alice, bob] = [await connect(await add(station, 'alice')), await add(station, 'bob')];
    await asReleased(station, bob);
    const older = await open(copy());
    const first = await connect(bob);
    await joinDurably(first, 'team.plan');
    await first.close();
    await alice.post({ channel: 'team.plan', text: 'kept' });
    const thief = await suite.mesh.connect(readCreds(bob.creds, ''));

    const rotated = await rotateAgent(station, { principal: 'local.bob' });
    expect(rotated).toMatchObject({ lifecycleUid: bob.lifecycleUid, read: ['team.>'], post: ['team.>'] });
    await thief.closed();
    expect(await firstPostOf(rotated)).toBe('kept');
    const stale = grantAgent(older, { principal: 'local.bob', read: ['>'] });
    await expect(stale).rejects.toMatchObject({ code: 'agent.replaced' });
    await retire(station.ports, { principal: 'local.bob' });
    expect(await getIn(bob, rotated)).toEqual([false, false]);
  });

  it('an interrupted rotation of an agent’s key succeeds when repeated, with the same post permissions', async () => {
    const station = await open();
    const [bob, away] = [await add(station, 'bob'), await add(station, 'away')];
    await Promise.all([asReleased(station, bob), asReleased(station, away)]);
    const revoke: Workstation['ports']['revoke'] = (of) =>
      station.ports.revoke(of).then(() => ({ type: 'store.unanswered' }));
    const cut = rotateAgent({ ...station, ports: { ...station.ports, revoke } }, { principal: 'local.bob' });
    await expect(cut).rejects.toMatchObject({ code: 'agent.step' });
    const rotated = await rotateAgent(station, { principal: 'local.bob' });
    expect(rotated.post).toEqual(['team.>']);

    rmSync(away.credsPath);
    await expect(rotateAgent(station, { principal: 'local.away' })).rejects.toMatchObject({
      code: 'agent.post-unknown',
    });
    expect(await getIn(away)).toEqual([true]);
    const told = await rotateAgent(station, { principal: 'local.away', post: ['news'] });
    expect(await getIn(bob, rotated, away, told)).toEqual([false, true, false, true]);
  });
});

it('revoking a credential locks it out even if it was issued while the clock was an hour ahead', async () => {
  const station = await open();
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 3_600_000 });
  const [alice, bob] = [await add(station, 'alice'), await add(station, 'bob')];
  vi.useRealTimers();
  await Promise.all([asReleased(station, alice), asReleased(station, bob)]);

  const narrowed = await grantAgent(station, { principal: 'local.alice', post: ['team.plan'] });
  const again = await grantAgent(station, { principal: 'local.alice', post: [] });
  await retire(station.ports, { principal: 'local.bob' });
  expect(await getIn(alice, narrowed, again, bob)).toEqual([false, false, true, false]);
});

it('cotal up warns of a revocation dated in the future, but not of a permanent one', async () => {
  const tell = vi.fn();
  const check = () => checkClock({ root: suite.mesh.root, space: 'main', journal: { tell } });
  await revokeAndDisconnect(ringOf(), [newPair('user').publicKey]);
  await check();
  expect(tell).not.toHaveBeenCalled();

  const at = Math.floor(Date.now() / 1000) + 3_600;
  await ringOf().change((keys) => withRevoked(keys, { users: [newPair('user').publicKey], at }));
  await check();
  expect(tell.mock.calls).toEqual([['up.clock', { minutes: 60, at: new Date(at * 1000).toISOString() }]]);
});

it('an agent cannot get the stream info of CHAT, even with a credential that permits the request', async () => {
  const { creds } = await add(await open(), 'bob');
  const { jwt, pair, claims } = readCreds(creds, '');
  const body = JSON.parse(Buffer.from(jwt.split('.')[1] ?? '', 'base64url').toString());
  body.nats.pub.allow.push('$JS.API.STREAM.INFO.CHAT_main');
  const earlier = { jwt: signJwt(body, suite.mesh.keys.signing), pair, claims, publicKey: pair.publicKey };
  const asked = (await suite.mesh.connect(earlier)).request('$JS.API.STREAM.INFO.CHAT_main', '{"subjects_filter":">"}');
  await expect(asked).rejects.toThrow(/no responders/);
});

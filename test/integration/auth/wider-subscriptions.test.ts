/**
 * No credential hears more than its permissions say. The table of permissions tries only the subjects that we meant, so
 * this replaces each word of every allowed subscription by `*` and by `>`, on a real broker.
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { allows, permissionsOf } from '../../../src/domain/auth/permissions.ts';
import { PROFILES } from '../../../src/domain/auth/profiles.ts';
import { isAtLeast } from '../../../src/domain/launcher/versions.ts';
import { credsText, newPair, readCreds, signJwt } from '../../../src/services/credential.ts';
import { planeOf } from '../../../src/services/local/keys/auth-store.ts';
import { signingPair } from '../../../src/services/local/keys/space-keys.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';
import { under } from '../../support/rights.ts';

const STANDING = PROFILES.filter((name) => name !== 'agent');

let mesh: Mesh;
/** What each kind of credential may publish in the space. */
const published = new Map<string, readonly string[]>();

beforeAll(async () => {
  mesh = await startMesh();
  const member = { owner: 'local', actor: 'writer', uid: 'u' };
  const agent = permissionsOf({ profile: 'agent', space: 'main', member, read: [], post: ['>', 'team.>'] }, 'KEY');
  published.set('agent', agent.publish);
  for (const name of STANDING) published.set(name, (await mesh.credsFor(name)).claims.nats.pub.allow);
});
afterAll(() => mesh?.dispose());

const isOlderBroker = () => !isAtLeast(mesh.binary.version, '2.15.4');

const widened = (line: string): string[] =>
  line.split('.').flatMap((_, n, words) => [words.with(n, '*').join('.'), [...words.slice(0, n), '>'].join('.')]);

/** Connects to the account of this credential, and may publish anything. */
function connectBeside(credential) {
  const claims = JSON.parse(Buffer.from(credential.jwt.split('.')[1], 'base64url').toString());
  const signers = [mesh.keys.account, signingPair(mesh.keys, 0), planeOf(mesh.keys).signing, mesh.operator.system];
  const signer = signers.find(({ publicKey }) => publicKey === claims.iss);
  const pair = newPair('user');
  const jwt = signJwt({ ...claims, sub: pair.publicKey, nats: { ...claims.nats, pub: {}, sub: {} } }, signer);
  return mesh.connect(readCreds(credsText({ jwt, pair }), '(test)'));
}

/** The subjects that the credential hears by a wider subscription, although it may not subscribe to them. */
async function heardBeyond(credential): Promise<string[]> {
  const allowed = credential.claims.nats.sub.allow;
  const subscriptions = [...allowed, ...allowed.flatMap(widened)];
  const inUse = [...published.values()].flat().filter((line) => line.startsWith('cotal.'));
  const listener = await mesh.connect(credential);
  const speaker = await connectBeside(credential);
  const heard = new Set<string>();
  for (const subject of subscriptions)
    listener.subscribe(subject, { callback: (error, message) => void (error || heard.add(message.subject)) });
  await listener.flush();
  for (const line of [...subscriptions, ...inUse]) speaker.publish(under(line));
  await speaker.flush();
  await listener.flush();
  await Promise.all([listener.close(), speaker.close()]);
  expect([...heard]).toEqual(expect.arrayContaining(allowed.map(under)));
  return [...heard].filter((subject) => !allows(allowed, subject));
}

it.each(STANDING)('the %s credential hears nothing further with * or > in place of a word', async (name) => {
  const heard = await heardBeyond(await mesh.credsFor(name));
  // On an older broker, a server of a rail hears the subjects below it. Only its own replies are there.
  const ofOthers = [...published].flatMap(([other, lines]) => (other === name ? [] : lines));
  const mayHearReplies = isOlderBroker() && (name === 'delivery' || name === 'serve');
  expect(mayHearReplies ? heard.filter((subject) => allows(ofOthers, subject)) : heard).toEqual([]);
});

let agents = 0;
const add = (read: string[]) => mesh.addAgent({ name: `reader${++agents}`, read, direct: true });

it.each([['team.plan'], ['team.>'], ['*.plan'], ['team.*.notes'], ['team.*', 'team.>']])(
  'an agent that may read %s hears nothing further with * or > in place of a word',
  async (...read) => {
    expect(await heardBeyond((await add(read)).credential)).toEqual([]);
  },
);

it.each(['*', '*.*', 'team.*', 'to.*', 'hosted.*'])(
  'an agent that may read %s hears nothing further, or is refused by a broker on which it would',
  async (pattern) => {
    if (isOlderBroker()) await expect(add([pattern])).rejects.toMatchObject({ code: 'agent.leaky-pattern' });
    else expect(await heardBeyond((await add([pattern])).credential)).toEqual([]);
  },
);

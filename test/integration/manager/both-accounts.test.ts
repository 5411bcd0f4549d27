/** Liveness, revocation and eviction of holders in the agents' account and in that of the plane. */
import { expect, it, onTestFinished } from 'vitest';
import { deliveryConsumer } from '../../../src/domain/wire/subjects.ts';
import { openWorkstation, retire } from '../../../src/manager/embed.ts';
import { accountsOf } from '../../../src/services/local/keys/auth-store.ts';
import { credsPath, keepCreds } from '../../../src/services/local/keys/mint.ts';
import { texts } from '../../support/delivery/agent.ts';
import { deliverySuite } from '../../support/delivery/suite.ts';
import { managerOf, revoke } from '../../support/manager/ask.ts';
import { systemUser } from '../../support/manager/system-user.ts';
import { until } from '../../support/until.ts';

const suite = deliverySuite();
const principal = 'local.holder';
const ACCOUNTS = [
  ['the agents’', 'agents'],
  ['its own', 'plane'],
] as const;
const liveness = async () => (await managerOf(suite.mesh)).ask('principalLiveness', { principal });

it.each(['session', 'serve'] as const)(
  'the daemon reports a client with a "%s" credential as connected, and as evicted once that credential is revoked',
  async (profile) => {
    const credential = await suite.mesh.credsFor(profile, { principal });
    await suite.mesh.connect(credential);
    expect(await liveness()).toMatchObject({ data: { liveness: 'live' } });
    const evict = async () => (await managerOf(suite.mesh)).ask('evictPrincipals', { principals: [principal] });
    expect(await evict()).toMatchObject({ data: { results: [{ kicked: 1 }] } });
    await revoke(suite.mesh, credential);
    expect(await evict()).toMatchObject({ data: { results: [{ verifiedGone: true }] } });
    await expect(suite.mesh.connect(credential)).rejects.toThrow(/Authorization/);
  },
);

it.each(ACCOUNTS)(
  'the daemon answers "unknown" to whether a client is connected when listing the connections of %s account fails',
  async (_, which) => {
    const server = await systemUser(suite.mesh);
    server.subscribe(`$SYS.REQ.ACCOUNT.${accountsOf(suite.mesh.keys)[which]}.CONNZ`, {
      callback: (_, message) => void message.respond('{}'),
    });
    await server.flush();
    expect(await liveness()).toMatchObject({ data: { liveness: 'unknown' } });
  },
);

it.each(ACCOUNTS)(
  'the daemon refuses to say whether a client is connected when it may list the connections of only %s account',
  async (_, which) => {
    const { root, space, keys, credsFor } = suite.mesh;
    keepCreds(credsPath(root, space, 'observer'), await credsFor('observer', { account: accountsOf(keys)[which] }));
    expect(await liveness()).toMatchObject({
      kind: 'refused',
      message: expect.stringContaining('may not look at account'),
    });
  },
);

it('retiring an agent does not interrupt another agent that is waiting for posts', async () => {
  const [alice, bob, carol] = [await suite.agent('alice'), await suite.agent('bob'), await suite.agent('carol')];
  await bob.join('team');
  const taking = bob.take(1, 60_000);
  const info = () =>
    bob.connection.request(`$JS.API.CONSUMER.INFO.DLV_main.${deliveryConsumer(bob.member)}`, '', { timeout: 30_000 });
  const waiting = async () => (await info()).json<{ num_waiting: number }>().num_waiting;
  await until(async () => (await waiting()) === 1, suite.running.state);
  const { root, space, url } = suite.mesh;
  const { ports, close } = await openWorkstation({ root, space, url });
  onTestFinished(close);
  expect(await retire(ports, { principal: carol.principal })).toMatchObject({ end: 'retired' });
  expect(await waiting()).toBe(1);
  await alice.post('team', { text: 'hello' });
  expect(texts(await taking)).toEqual(['hello']);
});

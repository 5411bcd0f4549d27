/** The runbook for a lost workspace, on a cluster with TLS whose agents and standby keep running. */
import { copyFileSync, cpSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Agent, connectAgent, textOf } from '../../../src/client/client.ts';
import { ledgerKey, ledgerSchema } from '../../../src/domain/manager/auth-rows.ts';
import { writeStandby } from '../../../src/launcher/cluster/handout.ts';
import { addAgent, grantAgent, openWorkstation } from '../../../src/manager/embed.ts';
import { readCreds } from '../../../src/services/credential.ts';
import { readSettings } from '../../../src/services/local/broker/saved-settings.ts';
import { authorityPath } from '../../../src/services/local/keys/certificates.ts';
import { freeNodePorts } from '../../../src/torture/brokers.ts';
import { joinDurably } from '../../support/agents.ts';
import { startNodes, type TestNode } from '../../support/nodes.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { Runbook } from '../../support/runbook.ts';
import { until } from '../../support/until.ts';
import { type Ran, type Running, Workstation } from '../../support/workstation.ts';

reuseProcess();

const LONG = { timeout: 400_000 };
const LEASE = {
  COTAL_DELIVERY_LEASE_TTL_MS: '10000',
  COTAL_DELIVERY_LEASE_RENEW_MS: '2000',
  COTAL_DELIVERY_LEASE_FENCE_MS: '8000',
};
const STANDBY_LIFE_S = 15;
const [lost, fresh, other] = [1, 2, 3].map(() => new Workstation(LEASE, { manager: true }));
const creds: Record<string, string> = {};
const agents: Agent[] = [];
let nodes: TestNode[];
const LOST = "The workspace's machine is lost";
let book: Runbook;
let standby: Running;
let supplying: NodeJS.Timeout;

const servers = (): string => nodes.map(({ url }) => url).join();
const tls = { caFile: authorityPath(join(other.folder, 'supplier')) };

async function cotal(station: Workstation, words: string, code = 0): Promise<Ran> {
  const ran = await station.run(words.split(' '));
  expect(ran.code, `${words}\n${ran.stdout}${ran.stderr}`).toBe(code);
  return ran;
}
async function connect(name: string): Promise<Agent> {
  const agent = await connectAgent({ url: servers(), tls, creds: creds[name], journal: { tell: () => {} } });
  agents.push(agent);
  return agent;
}
const expectRefused = (name: string) =>
  until(
    () =>
      connect(name).then(
        () => false,
        ({ code }) => code === 'credential.refused',
      ),
    `${name} gets in`,
  );

beforeAll(async () => {
  nodes = await startNodes(other, ['--tls', '--durability', 'relaxed', '--root', lost.root]);
  book = new Runbook('runbooks/cluster-repair.md#the-workspaces-machine-is-lost', {
    '10.0.0.1:4222,10.0.0.2:4222,10.0.0.3:4222': servers(),
    'rsync -a standby/ other:standby/': `cp -R standby/. ${other.root}`,
  });
  await cotal(lost, `up --detach --server ${servers()}`);
  const place = { root: lost.root, space: 'main' };
  const station = await openWorkstation({ ...place, url: servers(), tls: { caFile: authorityPath(lost.root) } });
  const add = async (name: string) => {
    const added = await addAgent(station, { name, read: ['team.>'], post: ['team.>'] });
    creds[name] = added.creds;
    return added;
  };
  for (const name of ['alice', 'gone', 'narrowed', 'widened']) await add(name);
  await new Runbook('running.md#backup').run('Backup', lost);
  copyFileSync(join(lost.root, 'main.backup'), join(fresh.root, 'main.backup'));

  await Promise.all([add('late'), cotal(lost, 'agent retire gone')]);
  await grantAgent(station, { principal: 'local.narrowed', post: ['team.a'] });
  creds.widened = (await grantAgent(station, { principal: 'local.widened', post: ['team.>', 'ops'] })).creds;
  // Released versions record neither of these fields.
  const key = ledgerKey((await add('old')).lifecycleUid, readCreds(creds.old, 'old').publicKey);
  const { row, revision } = await station.ports.rows.read({ key, schema: ledgerSchema });
  await station.ports.rows.write({ key, value: { ...row, post: undefined, iat: undefined }, expect: revision });
  await station.close();
  await cotal(lost, 'up --detach --quota 777');

  // Stands for the days that a standby's credentials last: short ones, renewed until the runbook takes over.
  const supplier = { root: join(other.folder, 'supplier'), space: 'main', out: other.root, lifeS: STANDBY_LIFE_S };
  cpSync(lost.root, supplier.root, { recursive: true, filter: (path) => !path.endsWith('.new') });
  await writeStandby(supplier);
  supplying = setInterval(() => writeStandby(supplier), 1_000);
  standby = other.start(['deliver', '--standby']);
  await other.said(standby, 'standing by');
  await joinDurably(await connect('late'), 'team.a');
  await lost.dispose();
}, LONG.timeout);
afterAll(async () => {
  clearInterval(supplying);
  await Promise.all(agents.map((agent) => agent.close()));
  await Promise.all([fresh.dispose(), other.dispose(), lost.dispose()]);
});

it(
  'after a workspace is lost, cotal adopt fails and creates nothing when one of the cluster’s servers is unreachable',
  LONG,
  async () => {
    const adopt = `adopt root/main.backup --server ${servers()},127.0.0.1:${(await freeNodePorts(1))[0]}`;
    expect((await cotal(fresh, adopt, 1)).stderr).toContain('cannot');
    expect(existsSync(fresh.file(''))).toBe(false);
    await cotal(fresh, 'restore root/main.backup');
    expect((await cotal(fresh, `up --detach --server ${servers()}`, 1)).stderr).toContain('"cotal adopt');
  },
);

it(
  'cotal adopt rebuilds a lost workspace from a backup and the running cluster, keeping agent changes made since the backup',
  LONG,
  async () => {
    const [alice, late] = [await connect('alice'), await connect('late')];
    const posts = late.read({ follow: true })[Symbol.asyncIterator]();
    const expectDelivery = async (text: string) => {
      await alice.post({ channel: 'team.a', text });
      for (let seen = ''; seen !== text;) {
        const { value } = await posts.next();
        seen = textOf(value.message);
        await value.confirm();
      }
      await until(async () => (await late.pendingCount()).pending === 0, standby.stderr, 60_000);
    };
    await expectDelivery('by the standby');

    const killed = fresh.start(['adopt', 'root/main.backup', '--server', servers()]);
    await until(() => fresh.read('space.KEY/restore.json') === undefined, killed.stderr, 60_000);
    killed.kill('SIGKILL');
    await killed.ended;
    const { stdout, stderr } = await book.run(LOST, fresh);
    expect(stdout).toMatch(/gone.*retired[\s\S]*late.*active/);
    expect(stderr).toContain('no credential for them: local.old.');
    expect(readSettings(fresh.root)?.spaces.main).toMatchObject({ replicas: 3, quota: 777 });
    await Promise.all([expectRefused('gone'), expectRefused('narrowed'), connect('old'), connect('widened')]);
    expect(fresh.read('space.KEY/agents/local.alice.creds')).toBe(creds.alice);

    clearInterval(supplying);
    const expiresAt = Date.now() + STANDBY_LIFE_S * 1000;
    await book.run(LOST, fresh);
    await cotal(fresh, 'post team.b no --as narrowed', 1);
    await cotal(fresh, 'post team.b yes --as late');
    await cotal(fresh, 'agent retire old');
    await expectRefused('old');
    // The credential of the backup would show nothing that this takes away.
    await cotal(fresh, 'agent grant widened --post team.>');
    await expectRefused('widened');
    // The standby does not serve while it changes its connection, and doctor would say so.
    await until(() => Date.now() > expiresAt + 1_000, 'the old credentials of the standby have not expired');
    await expectDelivery('after the change of credentials');
    await book.run(LOST, fresh);
    await cotal(fresh, 'down');
    await expectDelivery('by the standby, with the new credentials');
    expect(book.left).toEqual([]);
    await posts.return();
    await cotal(fresh, 'agent retire late');
    await expectRefused('late');
  },
);

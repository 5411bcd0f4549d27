/** Runs every program in this process, and compares the actors that start with those in diagrams/system.svg. */

import { join } from 'node:path';
import { jetstreamManager } from '@nats-io/jetstream';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createActor, toPromise } from 'xstate';
import { stopsOf } from '../../../src/cli/posts/work-stops.ts';
import { connectAgent } from '../../../src/client/client.ts';
import { Listener } from '../../../src/connectors/listen/listener.ts';
import { McpInbox } from '../../../src/connectors/mcp/inbox.ts';
import { LongPosts } from '../../../src/connectors/mcp/long-posts.ts';
import { gemini } from '../../../src/connectors/session/applications.ts';
import { runSession } from '../../../src/connectors/session/session.ts';
import { endpointGateKey } from '../../../src/domain/manager/auth-rows.ts';
import { streams } from '../../../src/domain/wire/subjects.ts';
import { watchProcess } from '../../../src/inspector/watch.ts';
import { createUp, type UpOptions } from '../../../src/launcher/up.ts';
import { bindDaemon } from '../../../src/main.ts';
import { addHostedWorkspace, serveHosted } from '../../../src/provider/server/serve.ts';
import { credsText } from '../../../src/services/credential.ts';
import { findMesh } from '../../../src/services/local/broker/mesh-registry.ts';
import { spaceKeys } from '../../../src/services/local/keys/auth-store.ts';
import { managerIdentity } from '../../../src/services/local/keys/manager-identity.ts';
import { credsPath, keepCreds, mint, openCreds } from '../../../src/services/local/keys/mint.ts';
import { markStopped } from '../../../src/services/local/processes/process-record.ts';
import { drawnTree, watchRunningTree } from '../../support/actor-tree.ts';
import { connectAsAccount, joinDurably } from '../../support/agents.ts';
import { registerMesh } from '../../support/cli.ts';
import { cotalInProcess } from '../../support/cli-in-process.ts';
import { startInProcess, TestJournal } from '../../support/delivery/daemon.ts';
import { connectAsAnybody } from '../../support/lease-history.ts';
import { servingManager } from '../../support/manager/serving.ts';
import { standOf } from '../../support/manager/stand.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';
import { until } from '../../support/until.ts';
import { Workstation } from '../../support/workstation.ts';

const tree = watchRunningTree();
const journal = new TestJournal();
const patterns = { read: ['team.>'], post: ['team.>'] };
const seen = (line: string) => until(() => tree.has(line), line, 60_000);

async function cotal(root: string, words: string, stop?: AbortSignal): Promise<void> {
  expect(await cotalInProcess(['--root', root, ...words.split(' ')], stop), words).toBe(0);
}

/** Its registration finds a gate that a dead manager has frozen, and its renewal a credential that is due. */
async function runManager(mesh: Mesh): Promise<void> {
  const { root, space, operator, keys } = mesh;
  const stand = await standOf(mesh);
  const gate = endpointGateKey('manager', (await managerIdentity(mesh)).instance);
  const op = { opId: 'op0', kind: 'registration' };
  await stand.put(gate, { state: 'frozen', generation: 1, processEpoch: 1, op, principal: 'local.dead' });
  await stand.ports.close();
  const path = credsPath(root, space, 'delivery');
  const due = {
    profile: { profile: 'delivery', space },
    name: 'local.delivery',
    pair: openCreds(path)?.pair,
    lifeS: 1,
  };
  const credential = await mint({ operator, space: keys }, due);
  // Only now, because a credential that has expired before the start is signed without a renewal.
  const inspect = ({ type, actorRef }) =>
    type === '@xstate.actor' && actorRef.id === 'registration' && keepCreds(path, credential);
  const manager = await servingManager(mesh, { inspect });
  await until(() => manager.journal.told.find(({ name }) => name === 'manager.renewal'), 'the renewal');
  for (const name of ['bob', 'eve', 'joe']) await manager.ask('provision', { name, ...patterns });
  await manager.ask('grant', { principal: 'local.bob', read: ['team.>', 'news'] });
  await manager.ask('retire', { principal: 'local.eve' });
  await manager.ask('attach', { session: 's1' });
  await manager.ask('detach', { session: 's1' });
  await manager.ask('reconcileGate');
  await manager.stop();
  const withDaemon = await servingManager(mesh, { daemon: true });
  await seen('part → system');
  await withDaemon.stop();
}

async function runAgents(mesh: Mesh): Promise<void> {
  const creds = credsText((await mesh.addAgent({ name: 'ann', ...patterns })).credential);
  const ann = await tree.during('an agent', async () => {
    const agent = await connectAgent({ url: mesh.url, creds, timeoutMs: 30_000, journal });
    await joinDurably(agent, 'team.plan');
    await expect(agent.ask({ channel: 'team.plan', text: 'anybody?' }, { waitMs: 0 })).rejects.toThrow(/reply/);
    const { streams: admin } = await jetstreamManager(await connectAsAccount(mesh));
    await admin.update(streams(mesh.space).chat, { max_msg_size: 1 });
    await expect(agent.post({ channel: 'team.plan', text: 'no room' })).rejects.toThrow(/refused/);
    await admin.update(streams(mesh.space).chat, { max_msg_size: -1 });
    return agent;
  });
  await tree.during('cotal mcp, beside its agent', async () => {
    const transport = { watch: (_id, tell) => tell('answer.written') };
    const longPosts = new LongPosts(() => {});
    const inbox = new McpInbox({ withAgent: (run) => run(ann), transport, longPosts, isExplicit: false });
    await inbox.read({ limit: 1, wait_seconds: 0 }, { id: 1, signal: new AbortController().signal });
    await inbox.close();
  });
  await tree.during('cotal work, beside its agent', async () => {
    stopsOf({ out: {}, stopped: () => new AbortController().signal }, undefined);
  });
  await tree.during('cotal history --follow', async () => {
    const stop = new AbortController();
    const ended = cotal(mesh.root, 'history team.plan --follow', stop.signal);
    await seen('cotal history --follow: history-follow');
    stop.abort();
    await ended;
  });
  await tree.during('cotal listen, beside its agent', () =>
    new Listener({ withAgent: (run) => run(ann), onNotice: () => {}, remark: () => {} }).run(AbortSignal.abort()),
  );
  await tree.during('cotal session, beside its listener', () =>
    runSession({
      agent: { account: 'A', principal: ann.principal },
      application: gemini,
      command: ['true'],
      place: { as: 'ann' },
      notices: { start: async () => '', stop: async () => undefined, sessionChanged: () => {} },
      say: () => {},
    }),
  );
  await tree.during('an agent', async () => {
    const stop = new AbortController();
    const working = ann.work(() => {}, { signal: stop.signal });
    stop.abort();
    await working;
  });
  await ann.close();
}

async function runProviderPlane({ root }: Mesh): Promise<void> {
  const db = join(root, 'hosted.db');
  const { key } = await addHostedWorkspace({ db, name: 'acme' });
  // A node steps its machines itself, without actors.
  const look = ({ machine }) => tree.add(`workerd, cotal hosted serve: ${machine}`);
  const server = await serveHosted({ db, port: 0, env: {}, journal, look });
  const made = await fetch(`${server.url}/v1/nodes`, {
    method: 'POST',
    headers: { authorization: `Bearer ${key}` },
    body: JSON.stringify({ node_id: 'n1', name: 'n1', kind: 'ws', role: 'broker', version: 'test' }),
  });
  vi.stubEnv('COTAL_NODE_TOKEN', (await made.json()).data.token);
  await tree.during('cotal provider', async () => {
    const stop = new AbortController();
    const linked = cotal(root, `provider --url ${server.url} --node-id n1 --map Bob=local.bob`, stop.signal);
    await Promise.race([linked, seen('workerd, cotal hosted serve: provider-agent')]);
    await Promise.race([linked, seen('provider-link → bridge-rounds')]);
    stop.abort();
    await linked;
  });
  await server.stop();
  await tree.during('cotal repair', () => cotal(root, `repair default-provider --step dry-run --db ${db}`));
}

/** `cotal up` without a manager. Its daemon is marked as stopped as soon as it has a process, so it never serves. */
function up(root: string, more: Partial<UpOptions> = {}, { tls = false } = {}) {
  const asked = { space: 'main', open: false, tls, layout: {}, port: 0, durability: 'relaxed', manager: false };
  const inspect = ({ snapshot }) => {
    if (snapshot?.machine?.id === 'child' && snapshot.context.pid)
      markStopped({ root, what: 'delivery', space: 'main' });
  };
  const quiet = { journal, progress: () => {}, onUp: () => {} };
  return createUp({ root, asked, manager: false, isForeground: false, inspect, ...quiet, ...more });
}

async function runLauncher(): Promise<void> {
  const [first, adopted, restored] = [new Workstation(), new Workstation(), new Workstation()];
  onTestFinished(async () => void (await Promise.all([first, adopted, restored].map((each) => each.dispose()))));
  const file = join(first.folder, 'main.backup');
  vi.stubEnv('COTAL_HOME', first.home);
  await tree.during('cotal up', () => up(first.root).run());
  const place = { root: first.root, space: 'main' };
  const url = findMesh(place)?.url;
  await cotal(first.root, `backup ${file}`);
  vi.stubEnv('COTAL_HOME', adopted.home);
  await tree.during('cotal adopt', () => cotal(adopted.root, `adopt ${file} --server ${url}`));

  vi.stubEnv('COTAL_HOME', first.home);
  // A rebuild first stops the processes that write to the store.
  const anybody = await connectAsAnybody({ url, keys: await spaceKeys({ ...place, create: false }) });
  await (await jetstreamManager(anybody)).streams.delete(streams('main').dlv);
  await anybody.close();
  await tree.during('cotal up', () => up(first.root).run());
  await tree.during('cotal cluster replace', async () => {
    await expect(cotal(first.root, `cluster replace ${url} ${url}`)).rejects.toThrow('this mesh has no cluster');
  });
  await tree.during('cotal down', () => cotal(first.root, 'down'));

  vi.stubEnv('COTAL_HOME', restored.home);
  await cotal(restored.root, `restore ${file}`);
  await tree.during('cotal up', async () => {
    const interrupt = () => {
      launcher.stop('SIGINT');
      return [];
    };
    const launcher = up(restored.root, { isForeground: true, wordsFor: interrupt });
    await launcher.run();
  });
}

/** The second `up` finds the broker running. */
async function runWithTls(): Promise<void> {
  const station = new Workstation();
  onTestFinished(() => station.dispose());
  const place = { root: station.root, space: 'main' };
  vi.stubEnv('COTAL_HOME', station.home);
  await tree.during('cotal up', async () => {
    await up(place.root, {}, { tls: true }).run();
    await up(place.root, {}, { tls: true }).run();
  });
  await tree.during('cotal manager, openManager', async () => {
    const stop = new AbortController();
    const ended = cotal(place.root, 'manager', stop.signal);
    await seen('cotal manager, openManager: certificate');
    stop.abort();
    await ended;
  });
}

it('the state machines that each program starts at run time match those drawn in diagrams/system.svg', async () => {
  const mesh = await startMesh();
  const { root, space } = mesh;
  onTestFinished(async () => {
    tree.stop();
    vi.unstubAllEnvs();
    await mesh.dispose();
  });
  vi.stubEnv('COTAL_HOME', join(root, 'home'));
  registerMesh(mesh, join(root, 'home'));

  const daemon = await tree.during('cotal deliver, createDaemon', () => startInProcess(mesh));
  // The lease is held, so this one ends by itself.
  await tree.during('bindDaemon', () => toPromise(createActor(bindDaemon({ root, space, journal })).start()));
  await tree.during('cotal manager, openManager', () => runManager(mesh));
  await tree.during('a command, while no manager answers', async () => {
    for (const words of ['agent grant bob --read >', 'agent retire joe', 'reconcile-gate']) await cotal(root, words);
  });
  await runAgents(mesh);
  await runProviderPlane(mesh);
  await tree.during('any process, with --inspect or --http', async () => {
    await watchProcess({ root, space, what: 'delivery', journal, inspect: 0 })?.close();
  });
  await seen('reader → lane');
  await daemon.stop();
  await runLauncher();
  await runWithTls();

  expect(tree.lines()).toEqual(drawnTree());
}, 240_000);

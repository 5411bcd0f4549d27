/** A restore gives sequences out again. The clients of one mesh are cut off, keep numbers, and come back after the restore. */
import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { jetstreamManager } from '@nats-io/jetstream';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connectAgent, textOf } from '../../src/client/client.ts';
import { replyId } from '../../src/client/working/reply.ts';
import { addAgent } from '../../src/manager/embed.ts';
import { spaceKeys } from '../../src/services/local/auth-store.ts';
import { TcpProxy } from '../../src/torture/proxy.ts';
import { joinDurably } from '../support/agents.ts';
import { connectAsAnybody } from '../support/lease-history.ts';
import { reuseProcess } from '../support/reused-process.ts';
import { RunningMesh } from '../support/running-mesh.ts';
import { hasPending } from '../support/teams.ts';
import { until } from '../support/until.ts';

reuseProcess();

const closing = [];
const mesh = new RunningMesh();
afterAll(async () => {
  for (const each of closing.toReversed()) await each.close();
});
const { ws } = mesh;
const creds = {};
/** The clients from before the restore, and those from after it. */
const [old, now] = [{}, {}];
const kept = {};
const CHATTER = Array.from({ length: 8 }, (_, n) => String(n));
const textsOf = ({ items }) => items.map(({ msg }) => textOf(msg));

async function connect(name, url, timeoutMs = 30_000) {
  const agent = await connectAgent({ url, creds: creds[name], timeoutMs, journal: { tell: () => {} } });
  closing.push(agent);
  return agent;
}
const takeOne = async (agent) => (await agent.openRead().take({ limit: 1, waitMs: 60_000 }))[0];
const asked = (agent, request) =>
  new Promise((onAsked) => {
    const outcome = agent
      .ask(request, { waitMs: 100_000, onAsked: () => onAsked({ outcome }) })
      .catch((error) => error);
  });

async function lineThatDiesAt(op) {
  const { promise: died, resolve } = Promise.withResolvers();
  let hasDied = false;
  const watch = (client) =>
    client.on('data', (bytes) => {
      if (hasDied || !bytes.includes(op)) return;
      hasDied = true;
      proxy.refuse(true);
      proxy.cut();
      resolve();
    });
  const proxy = await TcpProxy.to(() => mesh.url, watch);
  closing.push(proxy);
  return { proxy, died };
}

/** The same steps before and after the restore give other posts the same numbers. */
async function story({ ann, peeker, parker, holder, skipper }, age) {
  const mentions = age === 'new' ? ['skipper'] : [];
  for (const text of CHATTER) await ann.post({ channel: 'team.b', text, mentions });
  await hasPending(skipper, CHATTER.length);
  for (const text of [`${age} 1`, `${age} 2`]) await ann.post({ channel: 'team.a', text, mentions: ['peeker'] });
  await hasPending(peeker, 2);
  const page = await peeker.addressed();
  await ann.post({ to: 'parker', text: age });
  await (await takeOne(parker)).park('no');
  const [parked] = (await parker.parked()).items;
  await ann.post({ to: 'holder', text: age });
  const held = await takeOne(holder);
  return { page, parked, held, question: await asked(ann, { to: 'idle', text: age }) };
}

beforeAll(async () => {
  const proxy = await TcpProxy.to(() => mesh.url);
  closing.push(proxy);
  for (const name of ['ann', 'peeker', 'parker', 'holder', 'idle', 'replier', 'slow', 'skipper']) {
    creds[name] = (await addAgent(mesh.station, { name, direct: true, read: ['team.>'], post: ['team.>'] })).creds;
    old[name] = await connect(name, proxy.url);
  }
  await joinDurably(old.peeker, 'team.a');
  await joinDurably(old.skipper, 'team.b');
  kept.saved = await asked(old.ann, { to: 'slow', text: 'saved' });
  await old.ann.post({ to: 'replier', text: 'answered' });
  const job = await takeOne(old.replier);
  await old.replier.reply(job.message, { id: replyId(job, old.replier.principal), text: 'first reply' });
  await old.replier.close();
  await hasPending(old.ann, 1);
  const backup = join(ws.folder, 'backup');
  expect((await ws.run(['backup', backup])).code).toBe(0);
  kept.before = await story(old, 'old');
  kept.history = old.ann.historyRequests();
  await kept.history({ channel: 'team.a' });

  const line = await lineThatDiesAt('confirmPosts');
  kept.runs = [];
  const worker = await connect('skipper', line.proxy.url, 10_000);
  void worker.work(({ message }) => void kept.runs.push(textOf(message)), { addressed: true });
  await line.died;

  proxy.refuse(true);
  proxy.cut();
  await ws.run(['down']);
  renameSync(join(ws.root, '.cotal'), join(ws.folder, 'lost'));
  await ws.run(['restore', backup, '--root', ws.root]);
  mesh.url = (await ws.run(['up', '--detach', '--port', 0, '--json'])).json().broker.url;
  for (const name of Object.keys(old)) now[name] = await connect(name, mesh.url);
  kept.after = await story(now, 'new');
  expect(kept.after.held.seq).toBe(kept.before.held.seq);
  for (const each of [proxy, line.proxy]) each.refuse(false);
  for (const name of ['ann', 'peeker', 'parker', 'holder'])
    await until(() => old[name].pendingCount(), `${name} is away`);
}, 300_000);

it('a worker that repeats its confirmation of a page of chatter removes no post that mentions it', async () => {
  await until(async () => (await now.skipper.pendingCount()).pending === 0, 'the worker does not go on', 120_000);
  expect(kept.runs.toSorted()).toEqual(CHATTER);
}, 150_000);

it('a page from a position before the restore begins with the first post', async () => {
  const { after } = kept.before.page;
  expect(textsOf(await old.peeker.addressed({ after }))).toEqual(['new 1', 'new 2']);
  expect(textsOf(await old.peeker.peek({ after }))).toEqual(['new 1', 'new 2']);
  expect(textsOf(await old.peeker.peek({ after: kept.after.page.after }))).toEqual([]);
});

it('a late confirmAddressed removes nothing, whichever client sends it', async () => {
  for (const { peeker } of [old, now]) await peeker.confirmAddressed(kept.before.page.items);
  expect(textsOf(await now.peeker.addressed())).toEqual(['new 1', 'new 2']);
  await old.peeker.confirmAddressed(kept.after.page.items.slice(0, 1));
  expect(textsOf(await now.peeker.addressed())).toEqual(['new 2']);
});

it('the key of a post that was parked before the restore drops no other', async () => {
  expect(await old.parker.dropParked(kept.before.parked.key)).toBe(false);
  expect(await old.parker.dropParked(kept.after.parked.key)).toBe(true);
});

it('a post that was held through the restore is not pending, and neither parks nor confirms another', async () => {
  const { held } = kept.before;
  expect([await held.isPending(), await held.park('late'), await held.confirm()]).toEqual([
    false,
    false,
    { kind: 'noted' },
  ]);
  expect(await kept.after.held.isPending()).toBe(true);
});

it('a reading of the history does not go on from a sequence before the restore', async () => {
  await expect(kept.history({ channel: 'team.a', after: 1 })).rejects.toThrow('restored or rebuilt');
});

it('a question that the restore has undone ends as gone, and one that the backup has gets its answer', async () => {
  expect((await kept.before.question.outcome).facts).toMatchObject({ outcome: 'gone' });
  await now.slow.work(() => 'at last', { limit: 1 });
  expect(textOf(await kept.saved.outcome)).toBe('at last');
}, 120_000);

it('a worker finds the reply to a job whose confirmation the backup lacks', async () => {
  await now.ann.post({ to: 'replier', text: 'new job' });
  const runs = [];
  await now.replier.work(({ message }) => String(runs.push(textOf(message))), { limit: 2 });
  expect(runs).toEqual(['new job']);
});

it('a key from before a rebuild of CHAT and INBOX removes nothing', async () => {
  const keys = await spaceKeys({ root: ws.root, space: 'main', create: false });
  const connection = await connectAsAnybody({ url: mesh.url, keys });
  closing.push(connection);
  const { streams } = await jetstreamManager(connection, { timeout: 30_000 });
  const pages = [];
  for (const text of ['first', 'second']) {
    for (const stream of ['CHAT', 'INBOX', 'DLV']) await streams.delete(`${stream}_main`);
    expect((await ws.run(['up', '--detach'])).code).toBe(0);
    await now.ann.post({ channel: 'team.a', text, mentions: ['peeker'] });
    await hasPending(now.peeker, 1);
    pages.push(await now.peeker.addressed());
  }
  await now.peeker.confirmAddressed(pages[0].items);
  expect(textsOf(await now.peeker.addressed())).toEqual(['second']);
}, 120_000);

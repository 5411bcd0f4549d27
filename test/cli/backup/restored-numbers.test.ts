/** A restore gives sequences out again. The clients of one mesh are cut off, keep numbers, and come back after the restore. */
import { execFileSync } from 'node:child_process';
import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { jetstreamManager } from '@nats-io/jetstream';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { connectAgent, textOf } from '../../../src/client/client.ts';
import { Daemon } from '../../../src/client/daemon.ts';
import { replyId } from '../../../src/client/working/reply.ts';
import { historyIn } from '../../../src/domain/storage/history-limit.ts';
import { addAgent } from '../../../src/manager/embed.ts';
import { spaceKeys } from '../../../src/services/local/keys/auth-store.ts';
import { TcpProxy } from '../../../src/torture/proxy.ts';
import { joinDurably } from '../../support/agents.ts';
import { COTAL } from '../../support/cli.ts';
import { connectAsAnybody } from '../../support/lease-history.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { hasPending } from '../../support/teams.ts';
import { until } from '../../support/until.ts';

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

async function connect(name, url, timeoutMs = 30_000, tell = () => {}) {
  const agent = await connectAgent({ url, creds: creds[name], timeoutMs, journal: { tell } });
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

async function allStreams() {
  const keys = await spaceKeys({ root: ws.root, space: 'main', create: false });
  const connection = await connectAsAnybody({ url: mesh.url, keys });
  closing.push(connection);
  return (await jetstreamManager(connection, { timeout: 30_000 })).streams;
}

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

/** Stops a cancel after it has found its job's number, as if its process were suspended. Returns what lets it go on. */
async function suspendedCancel(agent, job) {
  const [reached, resumed] = [Promise.withResolvers(), Promise.withResolvers()];
  const { request } = Daemon.prototype;
  const spy = vi.spyOn(Daemon.prototype, 'request').mockImplementation(async function (op, ...rest) {
    if (op === 'settlePosts') {
      reached.resolve();
      await resumed.promise;
    }
    return request.call(this, op, ...rest);
  });
  const cancel = agent.cancel(job);
  await Promise.race([reached.promise, cancel]).finally(() => spy.mockRestore());
  return () => {
    resumed.resolve();
    return cancel;
  };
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
  await ann.post({ to: 'holder', id: age, text: age });
  const held = await takeOne(holder);
  return { page, parked, held, question: await asked(ann, { to: 'idle', text: age }) };
}

beforeAll(async () => {
  const proxy = await TcpProxy.to(() => mesh.url);
  closing.push(proxy);
  for (const name of ['ann', 'peeker', 'parker', 'holder', 'idle', 'replier', 'slow', 'skipper', 'away']) {
    creds[name] = (await addAgent(mesh.station, { name, direct: true, read: ['team.>'], post: ['team.>'] })).creds;
    old[name] = await connect(name, proxy.url);
  }
  await joinDurably(old.peeker, 'team.a');
  await joinDurably(old.skipper, 'team.b');
  await joinDurably(old.away, 'team.c');
  // Behind a mention, a skip takes several requests.
  await old.ann.post({ channel: 'team.c', text: 'stays', mentions: ['away'] });
  await Promise.all(Array.from({ length: 70 }, () => old.ann.post({ channel: 'team.c', text: 'chatter' })));
  await hasPending(old.away, 71);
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
  kept.skip = old.away.skipPages('team.c', 1_000);
  expect((await kept.skip.next()).value.more).toBe(true);
  kept.resumeCancel = await suspendedCancel(old.ann, { to: 'holder', id: 'old' });

  const line = await lineThatDiesAt('confirmPosts');
  kept.runs = [];
  const worker = await connect('skipper', line.proxy.url, 10_000);
  void worker.work(({ message }) => void kept.runs.push(textOf(message)), { addressed: true });
  await line.died;

  proxy.refuse(true);
  proxy.cut();
  await ws.run(['down']);
  renameSync(join(ws.root, '.cotal'), join(ws.folder, 'lost'));
  await ws.run(['restore', backup, '--keep-credentials', '--root', ws.root]);
  mesh.url = (await ws.run(['up', '--detach', '--port', 0, '--json', '--history', 500])).json().broker.url;
  for (const name of Object.keys(old)) now[name] = await connect(name, mesh.url);
  kept.after = await story(now, 'new');
  expect(kept.after.held.seq).toBe(kept.before.held.seq);
  for (const each of [proxy, line.proxy]) each.refuse(false);
  for (const name of ['ann', 'peeker', 'parker', 'holder', 'away'])
    await until(() => old[name].pendingCount(), `${name} is away`);
}, 300_000);

it('a worker that repeats its confirmation of a page of chatter removes no post that mentions it', async () => {
  await until(async () => (await now.skipper.pendingCount()).pending === 0, 'the worker does not go on', 120_000);
  expect(kept.runs.toSorted()).toEqual(CHATTER);
});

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

it('a skip and a cancel that were under way fail, and remove nothing', async () => {
  const refusal = { facts: { code: 'rail.other-epoch' } };
  await expect(kept.skip.next()).rejects.toMatchObject(refusal);
  expect(await now.away.pendingCount()).toMatchObject({ pending: 71 });
  await expect(kept.resumeCancel()).rejects.toMatchObject(refusal);
  expect(await kept.after.held.isPending()).toBe(true);
});

it('the up that loads the backup also applies its --history', async () => {
  expect(historyIn((await (await allStreams()).info('CHAT_main')).config)).toBe(500);
});

it('a question that the restore has undone ends as gone, and one that the backup has gets its answer', async () => {
  expect((await kept.before.question.outcome).facts).toMatchObject({ outcome: 'gone' });
  await now.slow.work(() => 'at last', { limit: 1 });
  expect(textOf(await kept.saved.outcome)).toBe('at last');
});

it('a worker finds the reply to a job whose confirmation the backup lacks', async () => {
  await now.ann.post({ to: 'replier', text: 'new job' });
  const runs = [];
  await now.replier.work(({ message }) => String(runs.push(textOf(message))), { limit: 2 });
  expect(runs).toEqual(['new job']);
});

it('a worker that is stopped while its reply waits, just as the daemon is back, still stores the reply', async () => {
  const stop = new AbortController();
  const worker = await connect('replier', mesh.url, 30_000, (event) => {
    if (event !== 'client.work-waits' || stop.signal.aborted) return;
    // This blocks the worker, so that the stop comes before its next attempt.
    const env = { ...process.env, COTAL_HOME: ws.home };
    execFileSync(COTAL, ['up', '--detach', '--no-manager', '--root', ws.root], { env, stdio: 'ignore' });
    setImmediate(() => stop.abort());
  });
  const job = { to: 'replier', id: 'paid' };
  await now.parker.post({ ...job, text: 'once' });
  const run = vi.fn(() => ws.run(['down', 'delivery']).then(() => 'done'));
  await worker.work(run, { signal: stop.signal, drainMs: 0 });
  expect(run).toHaveBeenCalledTimes(1);
  expect(textsOf(await now.parker.history('to.parker', { from: 'replier' }))).toEqual(['done']);
  await until(async () => (await now.replier.pendingCount()).pending === 0, 'the job is still pending');
});

it('a key from before a rebuild of CHAT and INBOX removes nothing', async () => {
  const streams = await allStreams();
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
});

it('the daemon takes neither the restore nor the rebuilds for a lost end of INBOX', () => {
  expect(ws.log()).toContain('delivery:');
  expect(ws.log()).not.toContain('has lost its end');
});

/** Faults around a link, and the manual's remedies, as its member sees them. All tests share one mesh and one server. */
import { cpSync, globSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { freeNodePorts } from '../../../src/torture/brokers.ts';
import { upTo } from '../../provider/support/rows.ts';
import { joinDurably } from '../../support/agents.ts';
import { HostedPlane } from '../../support/provider/hosted-plane.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { Runbook } from '../../support/runbook.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';
import { runs } from '../../support/workstation.ts';

reuseProcess();

const [brokerPort, hostedPort, metricsPort] = await freeNodePorts(3);
const WINDOW = 64;
const mesh = new RunningMesh(['--port', String(brokerPort), '--durability', 'strict'], {
  COTAL_DELIVERY_WINDOW_SIZE: String(WINDOW),
});
const { ws } = mesh;
const plane = new HostedPlane(ws);
beforeAll(() => plane.serve(hostedPort));

const QUICK = {
  COTAL_PROVIDER_INVENTORY_MS: '500',
  COTAL_PROVIDER_BACKOFF_MS: '100',
  COTAL_PROVIDER_BACKOFF_LIMIT_MS: '500',
};
let linked = { stderr: () => '' };
const soon = (condition) =>
  until(condition, () => `${condition}\n${linked.stderr()}\n${ws.log().slice(-2_000)}`, 150_000);
const manual = () => new Runbook('provider-plane.md', { 'Bearer KEY': `Bearer ${plane.key}`, 'URL/': `${plane.url}/` });
const send = (to: string, text: unknown) => plane.api('dm', { to, text: String(text), idempotency_key: `k${text}` });
const pending = async (name: string) => (await ws.run(['pending', name, '--json'])).json().pending;

async function cotal(...words) {
  const ran = await ws.run(words);
  expect(ran.code, ran.stdout + ran.stderr).toBe(0);
  return ran;
}

function link(names: string[], ...words) {
  const running = plane.link(names, words, QUICK);
  onTestFinished(() => running.kill('SIGKILL'));
  linked = running;
  return running;
}

async function kill(running) {
  running.kill('SIGKILL');
  await running.ended;
}

async function member(name: string) {
  await plane.api('agents', { name });
  await cotal('agent', 'add', name, '--read', 'hosted.>,team', '--post', 'team');
  return mesh.connect({ credsPath: ws.file(`space.KEY/agents/local.${name}.creds`) });
}

async function read(agent, limit: number) {
  const texts = [];
  for await (const post of agent.read({ limit, idleMs: 90_000 })) {
    texts.push(textOf(post.message));
    await post.confirm();
  }
  return texts;
}

/** Whether a link has written a mark for the message. Its entry is pending before that. */
function isMarked(text: unknown) {
  const [{ id }] = plane.rows(`SELECT id FROM messages WHERE data ->> 'text' = '${text}'`);
  const mark = new RegExp(`"${id}"[:,]\\{`);
  return globSync(ws.file('space.KEY/provider/*.jsonl')).some((file) => mark.test(readFileSync(file, 'utf8')));
}

it('a new database is readable only by its owner', () => {
  // The lock has only a host name, and a server of another user has to see it.
  const files = globSync(`${plane.db}*`).filter((file) => file !== `${plane.db}-serve.lock`);
  expect(files.map((file) => statSync(file).mode & 0o777)).toEqual([0o600, 0o600, 0o600]);
});

it('a link starts with a retired or barred member, serves the others, and exports its own counts', async () => {
  const ann = await member('ann');
  for (const name of ['old', 'barred']) await (await member(name)).close();
  await cotal('agent', 'retire', 'old');
  await cotal('agent', 'grant', 'barred', '--read', 'team');
  for (const name of ['old', 'ann']) await send(name, `for ${name}`);
  link(['ann', 'old', 'barred'], '--http', metricsPort);
  expect(await read(ann, 1)).toEqual(['for ann']);
  await ws.said(linked, 'cannot deliver messages for old yet');
  expect([plane.cursor('old'), linked.stderr()]).toEqual([0, expect.stringContaining('local.barred may read none')]);
  expect(await read(await member('old'), 1)).toEqual(['for old']);
  await soon(() => plane.cursor('old') + plane.cursor('ann') === 2);

  const metrics = await (await fetch(`http://127.0.0.1:${metricsPort}/metrics`)).text();
  for (const line of [
    'deliveries_total{kind="next"} 2',
    'entries_settled_total 2',
    'transitions_total{state="Ready"} 1',
  ])
    expect(metrics).toContain(`\nplane3_link_${line}\n`);
  expect(metrics).not.toContain('plane3_copies_');
});

it('a second instance of a link is rejected, which the server prints and the link counts', async () => {
  await member('twin');
  await ws.said(link(['twin']), 'connected to node');
  await ws.said(link(['twin'], '--http', metricsPort), 'rejected the registration');
  await ws.said(plane.server, '! hosted: rejected a registration on node twin: another instance holds the provider');
  expect(await (await fetch(`http://127.0.0.1:${metricsPort}/metrics`)).text()).toMatch(
    /^plane3_link_registrations_rejected_total\{code="provider_instance_conflict"\} [1-9]/m,
  );
});

it('by default the server prints refused frames, but only ten a minute, and a database that cannot be written', async () => {
  const node = { node_id: 'early', name: 'early', kind: 'ws', role: 'broker', version: '1' };
  const socket = new WebSocket(`${plane.url}/v1/node/ws?token=${(await plane.api('nodes', node)).data.token}`);
  let answers = 0;
  socket.onmessage = () => answers++;
  await soon(() => socket.readyState === WebSocket.OPEN);
  for (const nth of upTo(50)) socket.send(nth % 2 ? '{"v": 1, "type": "node.heartbeat"}' : '{');
  await soon(() => answers === 50);
  socket.close();
  plane.rows("CREATE TRIGGER full BEFORE INSERT ON channels BEGIN SELECT json('no room'); END");
  await plane.api('channels', { name: 'new' });
  plane.rows('DROP TRIGGER full');
  await ws.said(plane.server, '✗ hosted: the database failed');
  expect(plane.server.stderr()).toContain('refused a frame of node early: provider_not_registered');
  expect(plane.server.stderr().match(/refused a frame/g)).toHaveLength(10);
});

it('the manual’s skip takes the message from the member, also if the link was down at the time', async () => {
  const bob = await member('bob');
  const skip = (seq: number) =>
    manual().run('A stuck cursor', ws, { values: { NAME: 'bob', '"seq": 7': `"seq": ${seq}` } });
  for (const text of ['poison', 'more poison', 'good']) await send('bob', text);
  link(['bob']);
  await soon(async () => (await pending('bob')) === 3);
  await skip(1);
  await ws.said(linked, 'withdrew messages for bob');
  await kill(linked);
  await skip(2);
  await ws.said(link(['bob']), 'withdrew messages for bob');
  expect(await read(bob, 1)).toEqual(['good']);
  await soon(() => plane.cursor('bob') === 3);
});

it('a member gets the message that the server has renumbered when its agent left a channel', async () => {
  const gil = await member('gil');
  const { token } = (await plane.api('agents/gil/rotate-token', {})).data;
  await plane.api('channels', { name: 'news' });
  await plane.api('channels/news/join', {}, { token });
  await plane.api('channels/news/messages', { text: 'given up' });
  await send('gil', 'renumbered');
  link(['gil']);
  await soon(() => isMarked('renumbered'));
  await kill(linked);
  await plane.api('nodes/gil', undefined, { method: 'DELETE' });
  await plane.api('channels/news/leave', {}, { token });
  expect(plane.cursor('gil')).toBe(2);
  await ws.said(link(['gil']), 'withdrew messages for gil');
  expect(await read(gil, 1)).toEqual(['renumbered']);
  await soon(() => plane.cursor('gil') === 3);
});

it('a member gets each message once through a restored database, a removed node, a new token and a new key', async () => {
  const cy = await member('cy');
  const sent = [];
  const arrives = async (text: string) => {
    await send('cy', text);
    sent.push(text);
    await soon(async () => (await pending('cy')) >= sent.length);
  };
  const page = manual();
  link(['cy']);
  await arrives('before the backup');
  await page.run('Backup', ws);
  await arrives('after the backup');
  await kill(plane.server);
  await page.run('Restore', ws);
  await plane.serve();
  await arrives('after the restore');

  expect((await plane.api('nodes/cy', undefined, { method: 'DELETE' })).ok).toBe(true);
  await arrives('on the new node');

  const leaked = plane.key;
  [plane.key] = (
    await new Runbook('reference/provider-protocol.md').run("A workspace's key has leaked", ws)
  ).stdout.match(/rk_live_\w+/);
  expect((await plane.api('workspace', undefined, { token: leaked })).status).toBe(401);
  await arrives('with the new key');

  const file = join(ws.root, 'node.token');
  writeFileSync(file, (await plane.api('nodes/cy/rotate-token', {})).data.token);
  expect(await linked.ended).toMatchObject({ code: 1 });
  link(['cy'], '--token-file', file);
  await arrives('with the new token');
  expect(await read(cy, sent.length)).toEqual(sent);
  await soon(async () => plane.cursor('cy') === sent.length - 1 && (await pending('cy')) === 0);
});

it('a key is replaced only if exactly one workspace is meant, also by the emitted SQL', async () => {
  const add = async () => (await cotal('hosted', 'workspace', 'add', "it's", '--db', plane.db, '--json')).json();
  const rotate = async (...words) => (await ws.run(['hosted', 'workspace', 'rotate', ...words, '--json'])).json();
  const statuses = (...all) =>
    Promise.all(all.map(async ({ key }) => (await plane.api('workspace', undefined, { token: key })).status));
  const [one, other] = [await add(), await add()];
  expect((await rotate("it's", '--db', plane.db)).error.code).toBe('hosted.several-workspaces');
  expect((await rotate('nobody', '--db', plane.db)).error.code).toBe('hosted.no-workspace');
  expect((await rotate('acme', '--db', `${plane.db}.typo`)).error.code).toBe('storage.open');
  const [vague, exact] = [await rotate("it's", '--emit'), await rotate(one.id, '--emit')];
  for (const line of `${vague.sql}\n${exact.sql}`.split('\n')) plane.rows(line);
  expect(await statuses(one, other, vague, exact)).toEqual([401, 200, 401, 200]);
});

it('the manual’s recipe answers a hosted sender once, although its command runs twice', async () => {
  const [asker] = [await member('asker'), await member('dan')];
  link(['dan', 'asker']);
  await plane.api('dm', { to: 'dan', from: 'asker', text: 'is "it" safe?' });
  const values = {
    '--as ann': '--as dan --limit 1',
    'http://127.0.0.1:8787': plane.url,
    '=TOKEN': `=${(await plane.api('agents/dan/rotate-token', {})).data.token}`,
    '-- node answer.mjs': `-- sh -c 'node answer.mjs && test "$COTAL_ATTEMPT" = 2'`,
  };
  await manual().run('Answer a hosted message', ws, { values });
  await send('asker', 'last');
  expect(await read(asker, 2)).toEqual(['IS "IT" SAFE?', 'last']);
});

it('an absent member gets more hosted messages than its window and a local post once, after an upgrade and the loss of INBOX', async () => {
  const count = WINDOW + 16;
  const [eve, poster] = [await member('eve'), await member('poster')];
  await joinDurably(eve, 'team');
  const others = globSync(ws.file('space.KEY/provider/*'));
  for (const nth of upTo(count)) await send('eve', nth);
  link(['eve']);
  await soon(() => isMarked(count));
  // The number of this post is below those of the hosted copies, and the writer's position above them.
  await poster.post({ channel: 'team', text: 'local' });
  await Promise.all(upTo(count).map(() => eve.post({ channel: 'team', text: 'her own' })));
  await soon(async () => (await pending('eve')) === count + 1);

  await kill(linked);
  const [file] = globSync(ws.file('space.KEY/provider/*.jsonl')).filter((each) => !others.includes(each));
  const [whole, ...changes] = readFileSync(file, 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  const marks = { version: 2, held: { ...whole.held, ...Object.fromEntries(changes.flat()) }, settled: [] };
  writeFileSync(
    file.slice(0, -1),
    JSON.stringify(marks, (key, value) => (['witness', 'seq', 'revision'].includes(key) ? undefined : value)),
  );
  rmSync(file);
  link(['eve']);
  await soon(() => statSync(file));

  await cotal('down');
  const [inbox] = globSync(ws.file('**/streams/INBOX_main'));
  rmSync(inbox, { recursive: true });
  await cotal('up', '--detach');
  await ws.said(linked, 'the mesh has lost');
  await soon(async () => (await pending('eve')) >= count + 1);
  expect(plane.cursor('eve')).toBe(0);
  const texts = await read(eve, count + 1);
  expect(texts.filter((text) => text !== 'local')).toEqual(upTo(count).map(String));
  await soon(async () => plane.cursor('eve') === count && (await pending('eve')) === 0);
}, 400_000);

it('a link tells what was confirmed in its absence from a lost end of INBOX that other posts have filled', async () => {
  const [hal, filler] = [await member('hal'), await member('filler')];
  const [streams] = globSync(ws.file('**/streams/INBOX_main')).map(dirname);
  const backup = join(ws.folder, 'streams');
  await joinDurably(hal, 'team');
  await send('hal', 'kept');
  link(['hal']);
  await soon(() => isMarked('kept'));
  await cotal('down');
  cpSync(streams, backup, { recursive: true });
  await cotal('up', '--detach');
  await send('hal', 'lost');
  await soon(() => isMarked('lost'));
  await kill(linked);

  await cotal('down');
  rmSync(streams, { recursive: true });
  cpSync(backup, streams, { recursive: true });
  await cotal('up', '--detach');
  for (const nth of upTo(5)) await soon(() => filler.post({ channel: 'team', text: 'filling', id: `fill-${nth}` }));
  expect(await read(hal, 6)).toContain('kept');
  await soon(async () => (await pending('hal')) === 0);
  await send('hal', 'new');
  link(['hal']);
  expect(await read(hal, 1)).toEqual(['lost']);
  expect(await read(hal, 1)).toEqual(['new']);
  await soon(() => plane.cursor('hal') === 3);
}, 400_000);

it('a busy worker gets a flow whole and in order while server, link, daemon and broker are killed', async () => {
  const fay = await member('fay');
  const got = new Set();
  const stopping = new AbortController();
  onTestFinished(() => stopping.abort());
  const doomed = [];
  const handler = ({ message }) => {
    got.add(Number(textOf(message)));
    for (const pid of doomed.splice(0)) process.kill(pid, 'SIGKILL');
  };
  const working = fay.work(handler, { signal: stopping.signal });
  link(['fay']);
  let [sent, isFlowing] = [0, true];
  const flowing = (async () => {
    while (isFlowing && !stopping.signal.aborted) {
      await soon(async () => sent < got.size + 25 && (await send('fay', sent + 1)).ok);
      sent++;
    }
  })();
  const progress = (goal = sent + 10) => soon(() => got.size >= goal);
  const crash = async (what: 'delivery' | 'broker') => {
    const pid = ws.recorded(what);
    // In the middle of a job. Between two, a copy can be lost with the connection, and may then come out of order.
    doomed.push(pid);
    await soon(() => !runs(pid));
    await cotal('up', '--detach', '--standby');
  };
  for (const fault of [
    () => kill(plane.server).then(() => plane.serve()),
    () => kill(linked).then(() => link(['fay'])),
    () => crash('delivery'),
    () => crash('broker'),
  ]) {
    await progress();
    await fault();
  }
  await progress();
  isFlowing = false;
  await flowing;
  await soon(() => plane.cursor('fay') === sent);
  expect([...got]).toEqual(upTo(sent));
  expect(linked.stderr()).not.toContain('the mesh has lost');
  stopping.abort();
  await working;
}, 600_000);

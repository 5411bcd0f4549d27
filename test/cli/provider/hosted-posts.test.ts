/** From a served database over the link into a space: large messages, replies, parked posts, and the database's backup. */
import { globSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { bridgedPost } from '../../../src/domain/provider/bridge.ts';
import { MIB } from '../../../src/domain/sizes.ts';
import { INLINE_BYTES } from '../../../src/domain/wire/body.ts';
import { carriedSize } from '../../../src/domain/wire/entry.ts';
import { randomId } from '../../../src/provider/engine/engine.ts';
import { addHostedWorkspace } from '../../../src/provider/server/serve.ts';
import { joinDurably } from '../../support/agents.ts';
import { applicationsOf } from '../../support/mcp.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { Runbook } from '../../support/runbook.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';
import type { Running } from '../../support/workstation.ts';

reuseProcess();

const mesh = new RunningMesh();
const { ws } = mesh;
const db = join(ws.root, 'hosted.db');
const soon = <T>(condition: () => T, diagnostics: () => unknown) => until(condition, diagnostics, 90_000);
let server: Running;
let url: string;
let key: string;

async function serve() {
  server = ws.start(['hosted', 'serve', '--db', db, '--port', 0, '--json']);
  url = await soon(() => JSON.parse(server.stdout()).url, server.stderr);
}
beforeAll(async () => {
  ({ key } = await addHostedWorkspace({ db, name: 'acme' }));
  await serve();
});

async function api(path: string, body: object, token = key) {
  const headers = { authorization: `Bearer ${token}` };
  const response = await fetch(`${url}/v1/${path}`, { method: 'POST', headers, body: JSON.stringify(body) });
  return { status: response.status, ...(await response.json()) };
}

function rows(sql: string, file = db) {
  using database = new DatabaseSync(file, { timeout: 30_000 });
  return database.prepare(sql).all();
}

/** Links the hosted agent of this name to the local one, on a node of that name too. */
function link(name: string, map = `${name}=local.${name}`): Running {
  const words = ['provider', '--url', url, '--node-id', name, '--map', map, '--poll', 50];
  const running = ws.start(words, { env: { COTAL_WORKSPACE_KEY: key } });
  onTestFinished(() => running.kill('SIGKILL'));
  return running;
}

it('the largest hosted message reaches its member, and what the link cannot pass on is skipped on the record', async () => {
  const ann = await mesh.connect(await mesh.add('ann', ['hosted.ann.dm']));
  const { id } = (await api('agents', { name: 'ann' })).data;
  /** The text that just fits a post of 1 MiB beside these names. */
  const fitting = (space: string, node: string, data: object) => {
    const arrived = { msgId: randomId('msg'), payload: { type: 'message', data: { ...data, text: '' } } };
    const { post, channel } = bridgedPost({ arrived, space, node, at: Date.now() });
    const room = MIB - carriedSize(post, channel);
    return '\u0001'.repeat(room / 6) + 'x'.repeat(room % 6);
  };
  const [largest, withShortest] = [
    fitting('main', 'ann', { from: 'workspace' }),
    fitting('s', 'n', { from: 'f', channel: 'c' }),
  ];
  expect(await api('dm', { to: 'ann', text: `${withShortest}x` })).toMatchObject({
    status: 413,
    error: { code: 'too_large', message: 'text: is more than 1046869 bytes as JSON' },
  });
  expect((await api('dm', { to: 'ann', text: largest })).status).toBe(201);
  const tooLarge = (await api('dm', { to: 'ann', text: withShortest })).data.id;
  await api('channels/general/messages', { text: 'not for her' });
  await api('dm', { to: 'ann', text: 'last' });

  const linked = link('ann');
  const skips = () =>
    rows(`SELECT detail FROM workspace_events WHERE type = 'delivery.skipped' AND subject = '${id}' ORDER BY rowid`);
  await soon(() => skips().length === 2, linked.stderr);
  expect(skips().map(({ detail }) => JSON.parse(detail))).toMatchObject([
    { seq: 2, actor: 'ann', message_id: tooLarge, reason: expect.stringContaining('max_payload is 1048576') },
    { seq: 3, actor: 'ann', reason: 'local.ann may not read hosted.ann.general' },
  ]);
  const texts = [];
  for await (const post of ann.read({ limit: 2, idleMs: 90_000 })) {
    texts.push(textOf(post.message));
    await post.confirm();
  }
  expect(texts).toEqual([largest, 'last']);
  const ends = () =>
    rows(`SELECT status, last_dispatch_error FROM deliveries WHERE agent_id = '${id}' ORDER BY seq`).map(Object.values);
  await soon(() => ends()[3][0] === 'acked', ends);
  expect(ends().map(([status, why]) => (status === 'acked' ? status : [status, why]))).toEqual([
    'acked',
    ['dead_lettered', 'skipped'],
    ['dead_lettered', 'skipped'],
    'acked',
  ]);
});

it('cotal parked refuses a number that a local and a hosted post have, and takes the key that it names', async () => {
  const bob = await mesh.connect(await mesh.add('bob', ['team.>', 'hosted.>']));
  await joinDurably(bob, 'team.plan');
  const { seq } = await (await mesh.member('alice')).post({ channel: 'team.plan', text: 'local' });
  await api('agents', { name: 'bob' });
  rows(`UPDATE agents SET delivery_seq = ${seq - 1}, delivery_ack_seq = ${seq - 1} WHERE name = 'bob'`);
  await api('dm', { to: 'bob', text: 'hosted' });
  link('bob');
  for await (const post of bob.read({ limit: 2, idleMs: 90_000 })) await post.park('no');
  const parked = async () => (await bob.parked()).items.map(({ msg }) => textOf(msg));

  const refused = await ws.run(['parked', '--as', 'bob', '--drop', seq]);
  expect([refused.code, await parked()]).toEqual([1, ['local', 'hosted']]);
  const [chosen] = refused.stderr.match(/key:\d+(?= is hosted\.bob\.dm #\d+ of hosted\.workspace: hosted)/);
  expect((await ws.run(['parked', '--as', 'bob', '--drop', chosen])).stdout).toContain('was dropped');
  expect(await parked()).toEqual(['local']);
});

it('the cancel of a hosted request prints the purge that ends it, and spares another agent’s message of that number', async () => {
  const hal = await mesh.connect(await mesh.add('hal', ['hosted.hal.dm']));
  await api('agents', { name: 'hal' });
  const { id } = (await api('dm', { to: 'hal', text: 'unwanted' })).data;
  await api('dm', { to: 'hal', text: 'wanted' });
  const ivy = await mesh.connect(await mesh.add('ivy', ['hosted.hal.dm']));
  await api('agents', { name: 'ivy' });
  await api('dm', { to: 'ivy', text: 'for ivy' });
  const linked = link('hal', 'hal=local.hal,ivy=local.ivy');
  await soon(async () => (await ivy.pendingCount()).pending === 1, linked.stderr);
  const pending = async () => (await hal.peek()).items.map(({ msg }) => textOf(msg));
  await soon(async () => (await pending()).length === 2, linked.stderr);
  const { purge } = (await ws.run(['job', id, '--cancel', '--json'])).json();
  const named = await ws.run(['job', id, '--cancel', '--to', 'hal', '--as', 'hosted.workspace']);
  expect(named).toMatchObject({ code: 1, stdout: expect.stringContaining(purge) });
  const byNumber = await ws.run(['purge', '--channel', 'hosted.hal.dm', '--post', 1, '--yes']);
  expect(byNumber).toMatchObject({ code: 1, stderr: expect.stringContaining(`${id} (for local.hal)`) });
  expect(await ws.shell(purge)).toMatchObject({ code: 0 });
  expect(await pending()).toEqual(['wanted']);
  expect(await ivy.pendingCount()).toMatchObject({ pending: 1 });
});

it('cotal pending gives no number to a hosted message that runs or waits', async () => {
  const joe = await mesh.connect(await mesh.add('joe', ['hosted.joe.dm']));
  await api('agents', { name: 'joe' });
  for (const text of ['runs', 'waits']) await api('dm', { to: 'joe', text });
  link('joe');
  const shown = async () => (await ws.run(['pending', 'joe'])).stdout;
  let text = '';
  for await (const _ of joe.read({ limit: 1, idleMs: 90_000 })) {
    await soon(async () => (await shown()).includes('1 running, 1 queued'), shown);
    text = await shown();
    expect((await ws.run(['pending', '--json'])).stdout).toContain('running a post for');
  }
  expect(text).toMatch(/running a post for .*\n.*the first queued post is on hosted\.joe\.dm/);
});

it('no way of replying stores a reply to a hosted direct message, and each says so', async () => {
  const cy = await mesh.connect(await mesh.add('cy', ['hosted.>']));
  const [channel, said] = ['hosted.cy.dm', 'the link is one-way'];
  await api('agents', { name: 'cy' });
  const { id } = (await api('dm', { to: 'cy', text: 'first' })).data;
  await api('channels/general/messages', { text: 'to all' });
  link('cy');
  const worked = await ws.shell('cotal work --as cy --reply --limit 2 -- tr a-z A-Z');
  expect(worked.stderr).toMatch(/hosted\.cy\.general .*answered by #\d+, for local readers only/);
  expect(worked).toMatchObject({
    code: 0,
    stdout: 'FIRST\n',
    stderr: expect.stringContaining(`not answered: ${said}`),
  });
  await expect(cy.post({ channel, text: 'secret', replyTo: id })).rejects.toMatchObject({ code: 'post.one-way' });
  const posted = await ws.run(['post', channel, 'secret', '--as', 'cy', '--reply-to', id]);
  expect(posted).toMatchObject({ code: 1, stderr: expect.stringContaining(said) });

  await api('dm', { to: 'cy', text: 'second' });
  const { call } = await applicationsOf(mesh).application('cy', { confirm: 'explicit' });
  const shown = await soon(async () => (await call('inbox')).posts.at(0), 'it is shown');
  await expect(call('post', { channel, text: 'secret', reply_to: shown.id })).rejects.toThrow(said);
  expect([shown.text, (await cy.history(channel)).items, (await cy.parked()).items]).toEqual(['second', [], []]);
});

it('the manual’s commands back up a database that is served, and restore it with all its messages', async () => {
  const manual = new Runbook('provider-plane.md');
  const backup = join(ws.root, 'hosted.backup');
  await api('agents', { name: 'dan' });
  const send = (text: string) => api('dm', { to: 'dan', text });
  const messages = (file = db) => rows('SELECT id, data FROM messages ORDER BY id', file);
  expect((await ws.run(['hosted', 'backup', backup, '--db', db])).code).toBe(0);
  for (let n = 0; n < 20; n++) await send(`message ${n}`);
  const before = messages();
  expect((await manual.run('Backup', ws)).stdout).toContain(`(messages: ${before.length})`);
  expect([messages(backup), statSync(backup).mode & 0o777]).toEqual([before, 0o600]);

  const notes = join(ws.root, 'notes.txt');
  writeFileSync(notes, 'mine');
  for (const [file, from, why] of [
    [db, backup, 'it exists and is not a backup'],
    [notes, db, 'it exists and is not a backup'],
    [backup, `${db}.typo`, 'there is no such file'],
  ])
    expect(await ws.run(['hosted', 'backup', file, '--db', from])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(why),
    });
  expect(readFileSync(notes, 'utf8')).toBe('mine');

  await send('after the backup');
  server.kill('SIGKILL');
  await server.ended;
  await manual.run('Restore', ws);
  await serve();
  expect(messages()).toEqual(before);
  expect((await send('again')).data.recipients).toMatchObject([{ seq: 21 }]);
});

const statesOf = (name: string) =>
  rows(`SELECT d.status FROM deliveries d JOIN agents a ON a.id = agent_id WHERE name = '${name}' ORDER BY seq`).map(
    ({ status }) => status,
  );
const hasStates = (name: string, ...states: string[]) =>
  soon(
    () => statesOf(name).join() === states.join(),
    () => statesOf(name),
  );
const pendingOf = async (agent) => (await agent.peek()).items.map(({ msg }) => textOf(msg));
const skipFirst = (name: string) => api(`agents/${name}/skip`, { seq: 1, actor: 'ops', reason: 'test' });

it('a direct message that its member may not read waits, until the command in the log is run', async () => {
  const dora = await mesh.connect(await mesh.add('dora', ['hosted.dora.general']));
  const dirk = await mesh.connect(await mesh.add('dirk', ['hosted.dora.*']));
  for (const name of ['dora', 'dirk']) {
    await api('agents', { name });
    await api('dm', { to: name, text: `for ${name}` });
  }
  const linked = link('dora', 'dora=local.dora,dirk=local.dirk');
  await ws.said(linked, 'local.dora may not read hosted.dora.dm');
  await soon(async () => (await pendingOf(dirk)).includes('for dirk'), linked.stderr);
  const [, command] = /run "(cotal .*?)"/.exec(linked.stderr()) ?? [];
  expect(await ws.shell(command), linked.stderr()).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('.general'),
  });
  await soon(async () => (await pendingOf(dora)).includes('for dora'), linked.stderr);
});

it('hosted agents of one member make one job of a message, although their deliveries have different numbers', async () => {
  const bot = await mesh.connect(await mesh.add('bot', ['hosted.>']));
  for (const name of ['Sales', 'Support']) await api('agents', { name });
  const linked = link('bot', 'Sales=local.bot,Support=local.bot');
  const jobs = [];
  void bot.work(({ message }) => void jobs.push(textOf(message)));
  await api('dm', { to: 'Sales', text: 'direct' });
  await hasStates('Sales', 'acked');
  const texts = ['1', '2', '3', '4', '5'];
  for (const text of texts) await api('channels/general/messages', { text });
  await hasStates('Sales', 'acked', ...texts.map(() => 'acked'));
  await hasStates('Support', ...texts.map(() => 'acked'));
  expect(jobs, linked.stderr()).toEqual(['direct', ...texts]);
});

it('a shared job that is skipped for one hosted agent is still done for the other, also across a kill', async () => {
  const duo = await mesh.connect(await mesh.add('duo', ['hosted.>']));
  for (const name of ['Left', 'Right']) await api('agents', { name });
  await api('channels/general/messages', { text: 'shared' });
  await api('dm', { to: 'Left', text: 'left' });
  await api('dm', { to: 'Right', text: 'right' });
  const start = () => link('duo', 'Left=local.duo,Right=local.duo');
  const first = start();
  await soon(async () => (await pendingOf(duo)).length === 3, first.stderr);
  first.kill('SIGKILL');
  await first.ended;
  expect((await skipFirst('Left')).status).toBe(200);

  const second = start();
  await soon(async () => (await pendingOf(duo)).indexOf('shared') === 2, second.stderr);
  expect(statesOf('Right')).not.toContain('acked');
  const jobs = [];
  void duo.work(({ message }) => void jobs.push(textOf(message)));
  await hasStates('Right', 'acked', 'acked');
  await hasStates('Left', 'dead_lettered', 'acked');
  expect(jobs.sort()).toEqual(['left', 'right', 'shared']);
});

it('after a rebuild of INBOX, links find their large entries: they store none again, and withdraw a skipped one', async () => {
  const names = ['big', 'huge'];
  const members = [];
  for (const name of names) {
    members.push(await mesh.connect(await mesh.add(name, ['hosted.>'])));
    await api('agents', { name });
  }
  const texts = ['a', 'b'].map((letter) => letter.repeat(20 * INLINE_BYTES));
  for (const text of texts) await api('channels/general/messages', { text });
  const start = () => link('big', 'big=local.big,huge=local.huge');
  const first = start();
  for (const member of members) await soon(async () => (await member.pendingCount()).handedOff === 2, first.stderr);
  first.kill('SIGKILL');
  await first.ended;

  expect((await ws.run(['down'])).code).toBe(0);
  const [folder] = globSync(join(ws.root, '.cotal/broker/store/jetstream/*/streams/INBOX_main'));
  rmSync(folder, { recursive: true });
  expect((await ws.run(['up', '--detach', '--port', new URL(mesh.url).port])).stderr).toContain('INBOX_main');
  await skipFirst('big');
  for (const name of names) await api('dm', { to: name, text: 'last' });
  const second = start();
  for (const member of members) await soon(async () => (await pendingOf(member)).includes('last'), second.stderr);
  expect(await Promise.all(members.map(pendingOf))).toEqual([
    [texts[1], 'last'],
    [...texts, 'last'],
  ]);
});

it('a hosted message keeps the time at which it was posted, and its mention, however late its link starts', async () => {
  const late = await mesh.connect(await mesh.add('late', ['hosted.late.>']));
  await api('agents', { name: 'late' });
  await api('channels', { name: 'night' });
  await api('channels/night/join', { agent_name: 'late' });
  await api('channels/night/messages', { text: 'from last night, @late' });
  const lastNight = Math.floor(Date.now() / 1_000) - 8 * 3_600;
  rows(`UPDATE messages SET created_at = ${lastNight} WHERE data LIKE '%last night%'`);
  link('late');
  const { message } = (await late.take({ waitMs: 90_000 })).posts[0];
  expect([Math.floor(message.ts / 1_000), message.mentions]).toEqual([lastNight, ['late']]);
});

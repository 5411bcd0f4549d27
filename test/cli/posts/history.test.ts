/** `cotal history` and the MCP tool `history`. */
import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { addAgent } from '../../../src/manager/embed.ts';
import { applicationsOf, texts } from '../../support/mcp.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const mesh = new RunningMesh([], { TZ: 'Asia/Kolkata' });
const { ws } = mesh;
const { application } = applicationsOf(mesh);

const linesOf = (stdout) => stdout.split('\n').filter(Boolean);
const textsOf = (stdout) => linesOf(stdout).map((line) => JSON.parse(line).parts[0].text);
const history = async (...words) => textsOf((await ws.run(['history', '--json', ...words])).stdout);
const numbered = (count, text = '') => Array.from({ length: count }, (_, n) => `${n} ${text}`);
const postAll = (agent, channel, all) => Promise.all(all.map((text) => agent.post({ channel, text })));

it('cotal history filters by text, sender, thread and time, and confirms nothing', async () => {
  const [ann, bob] = [await mesh.member('ann'), await mesh.member('bob', 'team.a.plan')];
  const { seq } = await ann.post({ channel: 'team.a.plan', id: 'q', text: 'Deploy the Straße?' });
  await bob.post({ channel: 'team.a.plan', id: 'a', replyTo: 'q', text: 'yes' });
  await ann.post({ channel: 'team.a.ops', text: 'deployed \x1b[2J' });
  await ann.post({ channel: 'team.a.plan', replyTo: 'a', text: 'thanks' });
  const pending = await until(async () => (await bob.pendingCount()).pending >= 2 && bob.peek(), 'no copies');
  for (const as of [[], ['--as', 'bob']]) {
    expect(await history('team.a.>', '--since', '12h', '--search', 'DEPLOY', ...as)).toHaveLength(2);
    expect(await history('#team.a.plan', '--thread', `#${seq}`, ...as)).toEqual([
      'Deploy the Straße?',
      'yes',
      'thanks',
    ]);
    expect(await history('team.a.*', '--from', '@Bob', ...as)).toEqual(['yes']);
    expect(await history('team.a.*', '--after', seq, '--before', seq + 2, ...as)).toEqual(['yes']);
    expect(await history('team.a.*', '--until', '2020-01-01 14:00', ...as)).toEqual([]);
  }
  expect((await bob.peek()).items).toEqual(expect.arrayContaining(pending.items));

  const { stdout } = await ws.run(['history', 'team.a.ops']);
  const [, time] = /^(\S+ \S+) team\.a\.ops #\d+ local\.ann: deployed \n$/.exec(stdout);
  const [{ storedAt }] = (await bob.history('team.a.ops')).items;
  expect(Date.parse(`${time}+05:30`)).toBe(storedAt - (storedAt % 1_000));
  expect((await ws.run(['history', 'team.a.ops', '--since', time])).stdout).toBe(stdout);
  expect((await ws.run(['history', 'team.a.ops', '--until', time])).stdout).toBe('no posts found\n');
});

it('cotal history shows more posts than a request has, says how to go on, and shows its progress on a terminal', async () => {
  const all = numbered(450);
  await postAll(await mesh.member('loud'), 'team.long', all);
  const newest = await ws.run(['history', 'team.long', '--json']);
  expect(textsOf(newest.stdout)).toEqual(all.slice(-100));
  const [, flag, seq] = /^• for earlier posts, add (\S+) (\d+)/.exec(newest.stderr);
  expect(await history('team.long', flag, seq, '--limit', 1_000, '--as', 'loud')).toEqual(all.slice(0, -100));
  expect(await history('team.long', '--since', 'yesterday')).toEqual(all);
  const env = { NODE_OPTIONS: '--import=data:text/javascript,process.stderr.isTTY=true' };
  expect((await ws.run(['history', '--limit', 450], { env })).stderr).toMatch(/[1-9]\d% reading the history before #/);
});

it('the operator sees direct posts only by naming them, and an agent only what its grant covers', async () => {
  const add = async (name, read) =>
    mesh.connect(await addAgent(mesh.station, { name, read, post: ['>'], direct: true }));
  const [cy] = [await add('cy', []), await add('di', ['open']), await add('ed', [])];
  for (const to of ['di', 'ed']) await cy.post({ to, text: `for ${to}` });
  for (const channel of ['open', 'secret']) await cy.post({ channel, text: channel });
  expect(await history('--from', 'cy')).toEqual(['open', 'secret']);
  expect(await history('*.di')).toEqual([]);
  expect(await history('to.*')).toEqual(['for di', 'for ed']);
  expect(await history('--as', 'di')).toEqual(['for di', 'open']);
  expect(await history('to.ed', '--as', 'di')).toEqual([]);
  expect((await ws.run(['history', 'ops.>', '--as', 'di'])).stderr).toContain(`--add-read 'ops.>'"`);
});

it.each([
  ['--since cannot be "noon"', '--since', 'noon'],
  ['--from cannot be "a b"', '--from', 'a b'],
  ['--search cannot be ""', '--search', ''],
  ['--thread must be a whole number', '--thread', '0'],
  ['not a valid channel pattern', 'team.>.a'],
  ['--until', '--follow', '--until', '1h'],
  ['--limit counts the last posts', '--follow', '--since', '1h', '--limit', '1'],
])('cotal history refuses with “%s”', async (message, ...words) => {
  expect(await ws.run(['history', ...words])).toMatchObject({ code: 64, stderr: expect.stringContaining(message) });
});

it('the MCP tool leads through all posts with “next”, also where its answer is cut, and takes the same filters', async () => {
  const [all, model] = [numbered(45, 'x'.repeat(400)), await mesh.member('model')];
  const [{ seq }] = await postAll(model, 'team.m.a', all);
  await model.post({ channel: 'team.m.b', text: 'Grüße', replyTo: (await model.history('team.m.a')).items[0].msg.id });
  const { call } = await application('model');
  const pagesOf = async (filters) => {
    const pages = [await call('history', { channel: 'team.m.a', ...filters })];
    while (pages.at(-1).more) pages.push(await call('history', { channel: 'team.m.a', ...pages.at(-1).next }));
    return pages;
  };
  const backwards = await pagesOf({ search: '', from: null, after: 0, thread: 0 });
  expect(backwards.toReversed().flatMap(texts)).toEqual(all);
  expect(backwards[0]).toMatchObject({ complete: false, more: true });
  expect((await pagesOf({ since: '1h', until: '2200-01-01' })).flatMap(texts)).toEqual(all);
  expect(await call('history', { channel: 'team.m.a', limit: 1 })).toMatchObject({ complete: true, more: true });
  expect(await call('history', { channel: 'team.>', search: 'GRÜSSE', from: 'model' })).toMatchObject({
    posts: [{ channel: 'team.m.b', stored_at: expect.stringMatching(/Z$/) }],
    more: false,
  });
  expect(texts(await call('history', { channel: 'team.m.*', thread: seq }))).toEqual([all[0], 'Grüße']);
  await expect(call('history', { channel: 'team.>', since: 'noon' })).rejects.toThrow(/^since cannot be "noon".*12h/s);
  await postAll(model, 'team.m.a', numbered(200));
  expect(texts(await call('history', { channel: 'team.m.a', seq }))).toEqual([all[0]]);
});

it('--follow shows no post twice when its grant is narrowed and widened again', async () => {
  const author = await mesh.member('author');
  await mesh.add('watcher', ['team.g.>']);
  const grant = (read) => ws.run(['agent', 'grant', 'watcher', '--read', read]);
  await author.post({ channel: 'team.g.kept', text: 'one' });
  await author.post({ channel: 'team.g.other', text: 'two' });
  const follower = ws.start(['history', 'team.g.>', '--follow', '--json', '--as', 'watcher']);
  const shown = (text) => until(() => textsOf(follower.stdout()).includes(text), follower.stderr);
  await shown('two');
  await ws.run(['down', 'delivery']);
  await ws.said(follower, 'waiting for the mesh');
  await grant('team.g.kept');
  await ws.run(['up', '--detach']);
  await ws.said(follower, 'the mesh answers again');
  await grant('team.g.>');
  await author.post({ channel: 'team.g.other', text: 'three' });
  await shown('three');
  follower.kill('SIGINT');
  expect(textsOf(follower.stdout())).toEqual(['one', 'two', 'three']);
});

it('--follow ends when its agent is retired', async () => {
  await (await mesh.member('leaver')).post({ channel: 'team.l', text: 'bye' });
  const follower = ws.start(['history', 'team.l', '--follow', '--as', 'leaver']);
  await ws.said(follower, 'bye');
  await ws.run(['agent', 'retire', 'leaver']);
  expect(await follower.ended).toMatchObject({ code: 1 });
  expect(follower.stderr()).toMatch(/✗ .*no credential/);
});

it('--follow misses and repeats nothing across a restart, nor when a restored store uses its numbers again', async () => {
  await mesh.add('fan');
  const post = (text) => ws.run(['post', 'team.f', text, '--as', 'fan']);
  const [backup, up] = [join(ws.folder, 'backup'), ['up', '--detach', '--port', new URL(mesh.url).port]];
  for (const text of ['hit older', 'hit last', 'miss']) await post(text);
  const words = ['history', 'team.f', '--follow', '--search', 'hit', '--limit', 1, '--json'];
  const file = join(ws.folder, 'fan.agent');
  await ws.run(['agent', 'export', 'fan', '--out', file]);
  const followers = [[], ['--as', 'fan'], ['--as', file]].map((as) => ws.start([...words, ...as]));
  const seen = (...all) =>
    until(
      () => followers.every(({ stdout }) => stdout().split('\n').length > all.length),
      () => followers.map(({ stdout, stderr }) => stdout() + stderr()),
    ).then(() => {
      for (const { stdout } of followers) expect(stdout()).not.toContain('"error"');
      expect(followers.map(({ stdout }) => textsOf(stdout()))).toEqual([all, all, all]);
    });
  await seen('hit last');
  await ws.run(['backup', backup]);
  for (const text of ['miss', 'hit lost']) await post(text);
  await seen('hit last', 'hit lost');

  await ws.run(['down']);
  for (const { stderr } of followers) await until(() => stderr().includes('waiting for the mesh'), stderr);
  renameSync(join(ws.root, '.cotal'), join(ws.folder, 'lost'));
  await ws.run(['restore', backup, '--keep-credentials', '--root', ws.root]);
  await ws.run(up);
  await post('hit meanwhile');
  await seen('hit last', 'hit lost', 'hit meanwhile');
  for (const follower of followers) follower.kill('SIGINT');
  expect(await Promise.all(followers.map(({ ended }) => ended))).toMatchObject([{ code: 0 }, { code: 0 }, { code: 0 }]);
});

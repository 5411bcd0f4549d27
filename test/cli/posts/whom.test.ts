/** Whom a post is for: each way of sending, against each reader. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { addAgent } from '../../../src/manager/embed.ts';
import { joinDurably } from '../../support/agents.ts';
import { applicationsOf, untilConfirmed } from '../../support/mcp.ts';
import { HostedPlane } from '../../support/provider/hosted-plane.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const mesh = new RunningMesh();
const { ws } = mesh;
const { application } = applicationsOf(mesh);

async function cotal(...words) {
  const ran = await ws.run(words);
  expect(ran.code, ran.stderr).toBe(0);
  return ran;
}

function started(running) {
  onTestFinished(() => running.kill('SIGKILL'));
  return running;
}

function working(agent, handler, rules = {}) {
  const stop = new AbortController();
  const worked = agent.work(handler, { ...rules, signal: stop.signal });
  onTestFinished(() => Promise.all([stop.abort(), worked]));
}

const lastOf = async (agent, channel) => (await agent.history(channel, { limit: 1 })).items[0].msg;
const unanswered = (error) => expect(error.code).toBe('ask.timeout');

/**
 * A row is a way of sending, the text after the row's name, and who takes the post. `ME` is the reader's name, and `theirs`
 * an earlier post of the reader.
 *
 *   A  a worker with --addressed runs it       F  `inbox --addressed` shows it, and it stays at a skip
 *   M  a worker with --only-mine runs it       L  on a live channel, it reaches the agent that is absent
 */
const ROWS = [
  ['command', 'good morning', ' M  '],
  ['command', '@ME look', 'AMFL'],
  ['command', 'build \x1b[31m@ME\x1b[0m', 'AMFL'],
  ['command', '@other look', '    '],
  ['command', '@all stop', ' MF '],
  ['command --mention', 'look', 'AMFL'],
  ['command --mention other', '@ME look', 'AMFL'],
  ['command --reply-to', 'yes', '  FL'],
  ['command --reply-to #', 'yes', '  FL'],
  ['command ask --reply-to', 'why?', '  FL'],
  ['MCP', '@ME look', 'AMFL'],
  ['MCP', '@all stop', ' MF '],
  ['MCP mention other', '@ME look', 'AMFL'],
  ['MCP ask', '@ME ok?', 'AMFL'],
  ['MCP reply', 'yes', 'A FL'],
  ['library', '@ME look', ' MFL'],
  ['library', '@other look', ' M  '],
  ['library', '@all stop', ' MF '],
  ['library parts', '@ME look', ' MFL'],
  ['library mentions', 'look', 'AMFL'],
  ['library no mentions', 'a log with @ME and @all', ' M  '],
  ['library ask', '@ME ok?', 'AMFL'],
  ['library ask', '@all ok?', ' MF '],
  ['library ask from', 'ok?', 'AMFL'],
  ['library replyTo', 'yes', '    '],
  ['library reply', 'yes', 'A FL'],
  ['library reply to another', '@ME too', '  FL'],
  ['worker', 'fixed. @ME please approve', '  FL'],
  ['worker', 'fixed', '    '],
  ['handler', 'fixed. @ME please approve', '  FL'],
  ['hosted', '@ME look', 'AMF '],
  ['hosted', 'build \x1b[31m@ME\x1b[0m', 'AMF '],
  ['hosted', 'good morning', ' MF '],
];
const READERS = { A: 'ada', M: 'mia', F: 'finn', L: 'liv' };

it('one rule says whom a post is for, however it was sent and whoever reads it', async () => {
  const channels = Object.values(READERS).map((name) => `team.${name}`);
  await cotal('channel', 'set', 'team.liv', '--class', 'live');
  const durable = channels.filter((channel) => channel !== 'team.liv');
  const [alice] = [await mesh.member('alice'), await mesh.member('other', ...durable), await mesh.add('model')];
  const { call } = await application('model');

  // These two answer a question for them with its context id, so that the question itself names no reader.
  const [handler] = [await mesh.member('handler', ...durable), await mesh.member('script', ...durable)];
  working(handler, ({ message }) => message.contextId, { addressed: true });
  const script = ['node', '-p', 'JSON.parse(fs.readFileSync(0)).contextId'];
  started(
    ws.start(['work', '--as', 'script', '--addressed', '--reply', '--input', 'json', '--', ...script], {
      cwd: ws.root,
    }),
  );

  const readers = {};
  for (const name of Object.values(READERS)) {
    readers[name] = await mesh.connect(await mesh.add(name, ['team.>', 'hosted.>']));
    if (name !== 'liv') await joinDurably(readers[name], `team.${name}`);
  }
  const hosted = new HostedPlane(ws);
  await hosted.serve();
  started(hosted.server);
  const linked = ['ada', 'mia', 'finn'];
  for (const name of linked) {
    await hosted.api('agents', { name });
    await hosted.api('channels', { name });
    await hosted.api(`channels/${name}/join`, { agent_name: name });
  }
  started(hosted.link(linked, ['--poll', 50]));

  async function sendAll(me) {
    const channel = `team.${me}`;
    const { seq } = await readers[me].post({ channel, text: 'which one?', id: 'theirs' });
    const theirs = await lastOf(alice, channel);
    const post = (text, ...flags) => cotal('post', channel, text, '--as', 'alice', ...flags);
    const job = (name, contextId) => alice.ask({ channel, text: 'job', mentions: [name], contextId });
    const ways = {
      command: post,
      'command --mention': (text) => post(text, '--mention', me),
      'command --mention other': (text) => post(text, '--mention', 'other'),
      'command --reply-to': (text) => post(text, '--reply-to', 'theirs'),
      'command --reply-to #': (text) => post(text, '--reply-to', `#${seq}`),
      'command ask --reply-to': (text) =>
        ws.run(['ask', channel, text, '--reply-to', 'theirs', '--wait', 0, '--as', 'alice']),
      MCP: (text) => call('post', { channel, text }),
      'MCP mention other': (text) => call('post', { channel, text, mention: ['other'] }),
      'MCP ask': (text) => call('ask', { channel, text, wait_seconds: 0 }),
      'MCP reply': (text) => call('post', { channel, text, reply_to: 'theirs' }),
      library: (text) => alice.post({ channel, text }),
      'library parts': (text) => alice.post({ channel, parts: [{ kind: 'text', text }] }),
      'library mentions': (text) => alice.post({ channel, text, mentions: [me] }),
      'library no mentions': (text) => alice.post({ channel, text, mentions: [] }),
      'library ask': (text) => alice.ask({ channel, text }, { waitMs: 0 }).catch(unanswered),
      'library ask from': (text) => alice.ask({ channel, text }, { from: me, waitMs: 0 }).catch(unanswered),
      'library replyTo': (text) => alice.post({ channel, text, replyTo: 'theirs' }),
      'library reply': (text) => alice.reply(theirs, { text }),
      'library reply to another': (text) => alice.reply({ ...theirs, id: 'x', from: { id: 'local.other' } }, { text }),
      worker: (text) => job('script', text),
      handler: (text) => job('handler', text),
      hosted: (text) => linked.includes(me) && hosted.api(`channels/${me}/messages`, { text }),
    };
    for (const [row, [way, text]] of ROWS.entries()) await ways[way](`${row}: ${text.replace('ME', me)}`);
  }
  for (const name of Object.values(READERS)) await sendAll(name);

  // Each member also has the three jobs.
  for (const name of linked) await untilConfirmed(readers[name], ROWS.length + 3);
  const rowsOf = (texts) => texts.map((text) => ROWS[Number.parseInt(text, 10)]?.join(' | ') ?? text).sort();
  const taken = (column) => ROWS.flatMap((row) => (row[2].includes(column) ? row.join(' | ') : [])).sort();
  const runsOf = async (name, rules) => {
    const runs = [];
    await readers[name].work(({ message }) => void runs.push(textOf(message)), { ...rules, limit: ROWS.length + 3 });
    return rowsOf(runs);
  };
  const pendingOf = async (name) => rowsOf((await readers[name].peek()).items.map(({ msg }) => textOf(msg)));

  expect.soft(await runsOf('ada', { addressed: true })).toEqual(taken('A'));
  expect.soft(await runsOf('mia', { onlyMine: true })).toEqual(taken('M'));
  const { stdout } = await cotal('inbox', '--addressed', '--no-confirm', '--json', '--as', 'finn');
  const shown = stdout
    .trim()
    .split('\n')
    .map((line) => textOf(JSON.parse(line)));
  expect.soft(rowsOf(shown)).toEqual(taken('F'));
  for (const channel of ['team.finn', 'hosted.ada.finn'])
    await cotal('skip', channel, '--up-to', 100_000, '--as', 'finn');
  expect.soft(await pendingOf('finn')).toEqual(taken('F'));
  await untilConfirmed(readers.liv, taken('L').length);
  expect.soft(await pendingOf('liv')).toEqual(taken('L'));
});

it('two handlers that name each other stop after one reply each', async () => {
  const channel = 'team.pair';
  const [asker, ping, pong] = [
    await mesh.member('asker'),
    await mesh.member('ping', channel),
    await mesh.member('pong', channel),
  ];
  working(ping, () => '@pong your turn', { addressed: true });
  working(pong, () => '@ping your turn', { addressed: true });
  await asker.ask({ channel, text: '@ping @pong go' }, { from: 'ping' });
  await until(
    async () => (await asker.history(channel)).items.length >= 3,
    () => asker.history(channel),
  );
  await Promise.all([untilConfirmed(ping), untilConfirmed(pong)]);
  expect((await asker.history(channel)).items).toHaveLength(3);
});

it('a worker runs no post that reached it on a live channel only by a name in its text, or as a reply from a shell', async () => {
  const [live, durable] = ['team.quick', 'team.slow'];
  await cotal('channel', 'set', live, '--class', 'live');
  const sender = await mesh.member('caller');
  const [lib, script] = [await mesh.member('lib', durable), await mesh.member('cmd', durable)];
  for (const agent of [lib, script]) {
    const { seq } = await agent.post({ channel: live, text: 'which?' });
    await cotal('post', live, 'this', '--reply-to', `#${seq}`, '--as', 'caller');
  }
  await sender.post({ channel: live, text: '@lib @cmd done' });
  await sender.post({ channel: live, text: 'mention', mentions: ['lib', 'cmd'] });
  await sender.ask({ channel: live, text: '@lib @cmd question' }, { waitMs: 0 }).catch(unanswered);
  await sender.post({ channel: durable, text: '@lib @cmd durable' });
  await Promise.all([untilConfirmed(lib, 5), untilConfirmed(script, 5)]);
  await cotal('channel', 'set', live, '--class', 'durable');
  await cotal('channel', 'set', durable, '--class', 'live');

  const [wanted, runs] = [['mention', '@lib @cmd question', '@lib @cmd durable'], []];
  await lib.work(({ message }) => void runs.push(textOf(message)), { onlyMine: true, limit: 5 });
  expect.soft(runs).toEqual(wanted);
  const { stdout, stderr } = await ws.run(['work', '--as', 'cmd', '--limit', 5, '--', 'cat'], { cwd: ws.root });
  expect(stdout.trim().split('\n')).toEqual(wanted);
  expect(stderr.match(/not run: it came on a live channel, and does not mention cmd/g)).toHaveLength(2);
  await Promise.all([untilConfirmed(lib), untilConfirmed(script)]);
});

it('MCP replies alike to a post from its inbox and to one from the history, on a channel and directly', async () => {
  const channel = 'team.found';
  const add = async (name) =>
    mesh.connect(await addAgent(mesh.station, { name, direct: true, read: [channel], post: [channel] }));
  const [ann, bot] = [await add('ann'), await add('bot')];
  await joinDurably(bot, channel);
  const { call } = await application('bot');
  for (const [where, back, replies] of [
    [{ channel }, { channel }, channel],
    [{ to: 'bot' }, { to: 'ann' }, 'to.ann'],
  ]) {
    const { id, seq } = await ann.post({ ...where, text: 'which?', contextId: 'talk', hops: 3 });
    const reply = async (reply_to) => {
      expect(await call('post', { ...back, text: 'that', reply_to })).not.toHaveProperty('warnings');
      const { id: _id, ts: _ts, ...rest } = await lastOf(ann, replies);
      return rest;
    };
    const found = [await reply(id), await reply(`#${seq}`)];
    expect((await call('inbox', { wait_seconds: 50 })).posts).toMatchObject([{ id }]);
    const shown = await reply(id);
    expect(shown).toMatchObject({ replyTo: id, mentions: ['ann'], contextId: 'talk', hops: 4 });
    expect(found).toEqual([shown, shown]);
  }
});

it('the number of a post tells two authors with one id apart', async () => {
  const channel = 'team.twice';
  const [one, two] = [await mesh.member('one', channel), await mesh.member('two', channel), await mesh.add('three')];
  await one.post({ channel, text: 'first', id: 'same' });
  const { seq } = await two.post({ channel, text: 'second', id: 'same' });
  const reply = (text, target) => cotal('post', channel, text, '--reply-to', target, '--as', 'three');
  expect((await reply('yours', `#${seq}`)).stderr).toBe('');
  await Promise.all([untilConfirmed(one, 2), untilConfirmed(two, 2)]);
  const addressed = async (agent) => (await agent.addressed()).items.map(({ msg }) => textOf(msg));
  expect([await addressed(one), await addressed(two)]).toEqual([[], ['yours']]);
});

it('the names in the text of a direct post, or of its reply, give nobody else a copy on a live channel', async () => {
  const add = async (name) => mesh.connect(await addAgent(mesh.station, { name, direct: true }));
  const [left, right, spy] = [await add('left'), await add('right'), await mesh.connect(await mesh.add('spy', ['>']))];
  for (const channel of ['to.left', 'to.right']) await cotal('channel', 'set', channel, '--class', 'live');
  working(right, () => 'ask @spy');
  await left.ask({ to: 'right', text: 'what of @spy?' });
  await left.post({ channel: 'to.right', text: 'and @spy?' });
  await cotal('post', '--to', 'right', '@right, what of @spy and @all?', '--as', 'left');
  await left.post({ to: 'right', text: 'and you?', id: 'by-id' });
  await cotal('post', 'to.right', 'not for @spy', '--reply-to', 'by-id', '--as', 'right');
  await add('middle');
  await left.post({ to: 'middle', text: 'ask right' });
  const child = await mesh.shell(
    `cotal work --as middle --limit 1 -- cotal ask --child --to right 'of @spy' --as middle`,
  );
  expect(child).toMatchObject({ code: 0, output: expect.stringContaining('ask @spy') });
  await left.post({ to: 'right', text: 'explicit', mentions: ['spy'] });
  await until(
    async () => (await spy.peek()).items.some(({ msg }) => textOf(msg) === 'explicit'),
    () => spy.peek(),
  );
  expect((await spy.peek()).items).toHaveLength(1);
  await untilConfirmed(left, 6);
});

it('a program is warned once that the names in the text of its post start no worker', async () => {
  const warnings = [];
  const journal = { tell: (event, facts) => event === 'client.ignored' && warnings.push(facts.what) };
  const agent = await mesh.connect(await mesh.add('program'), { journal });
  const channel = 'team.warned';
  await agent.post({ channel, text: 'no names, and @all' });
  await agent.post({ channel, text: 'a log with @bob', mentions: [] });
  await agent.ask({ channel, text: '@bob ok?' }, { waitMs: 0 }).catch(unanswered);
  expect(warnings).toEqual([]);
  for (const text of ['@bob look', '@carol look']) await agent.post({ channel, text });
  expect(warnings).toEqual([expect.stringContaining('pass mentions')]);
});

it('names that do not fit are left out with a warning, and the post is stored', async () => {
  const channel = 'team.many';
  const [sender, first] = [await mesh.member('sender'), await mesh.member('first', channel)];
  const text = ['@first', ...Array.from({ length: 100_000 }, (_, n) => `@n${n}`)].join(' ');
  expect((await sender.post({ channel, text })).omittedNames).toBeGreaterThan(0);
  const file = join(ws.folder, 'names.txt');
  writeFileSync(file, text);
  const { stderr } = await cotal('post', channel, '--file', file, '--as', 'sender');
  expect(stderr).toMatch(/no room for \d+ of its names/);
  expect(stderr.split('\n').length).toBeLessThan(20);
  await untilConfirmed(first, 2);
  expect((await first.addressed()).count).toBe(2);

  const outcomes = [];
  const largest = text.padEnd(999_000, ' ');
  const worked = first.work(({ message }) => (textOf(message) === '@first big' ? largest : undefined), {
    limit: 3,
    onOutcome: (outcome) => outcomes.push(outcome),
  });
  const reply = await sender.ask({ channel, text: '@first big' });
  await worked;
  expect([textOf(reply).trim().length, reply.mentions]).toEqual([text.length, ['sender']]);
  expect(outcomes.at(-1)).toMatchObject({ outcome: 'confirmed', reason: expect.stringContaining('no room for') });
});

it('agent add warns of the name all, in any letter case, and adds the agent', async () => {
  const { stdout, stderr } = await cotal('agent', 'add', 'All', '--read', 'team.plan');
  expect(stdout).toContain('local.All may read team.plan');
  expect(stderr).toMatch(/^! "All" stands for every member.*cotal agent retire All/);
  expect((await cotal('agent', 'add', 'allan', '--read', 'team.plan')).stderr).toBe('');
});

it('the password of an address that is given as a mention is neither shown nor stored, and the other names count', async () => {
  const [sender, channel] = [await mesh.member('clumsy'), 'team.secret'];
  const lists = {
    'ann:s3cret@10.0.0.1': ['***@10.0.0.1'],
    'ann, ann:s3cret; s3cret@s3cret@10.0.0.1 @bob,carol': ['ann', '***@10.0.0.1', 'bob', 'carol'],
    'x:port,ann,bob@corp': ['x:port', 'ann', 'bob@corp'],
    'ann:s3cret@one,@bob,ann:s3cret, s3cret@two': ['***@one', 'bob', '***@two'],
    'team:ops,bob,cy@example.com': ['team:ops', 'bob', 'cy@example.com'],
    '@ann:example.org,@bob': ['ann:example.org', 'bob'],
  };
  for (const [typed, mentions] of Object.entries(lists)) {
    const { stdout, stderr } = await cotal('post', channel, 'hello', '--as', 'clumsy', '--mention', typed);
    expect(stdout + stderr).not.toContain('s3cret');
    expect((await lastOf(sender, channel)).mentions).toEqual(mentions);
  }
  const { call } = await application('clumsy');
  const posted = await call('post', { channel, text: 'hello', mention: ['nats://ann:s3cret@10.0.0.1', 'bob'] });
  expect(JSON.stringify(posted)).not.toContain('s3cret');
  expect((await lastOf(sender, channel)).mentions).toEqual(['nats://***@10.0.0.1', 'bob']);
});

it('while the daemon is away, a reply is stored with a warning, and a worker waits to learn whose a post is', async () => {
  const channel = 'team.away';
  const [boss, bob, asking] = [
    await mesh.member('boss'),
    await mesh.member('bob', channel),
    await mesh.member('asking', channel),
  ];
  await mesh.member('carol', channel);
  await asking.ask({ channel, text: 'which?', id: 'which', mentions: ['boss'] }, { waitMs: 0 }).catch(unanswered);
  await cotal('post', channel, '@carol deploy', '--as', 'boss');
  await cotal('post', channel, '@asking that one', '--reply-to', 'which', '--as', 'boss');
  await Promise.all([untilConfirmed(bob, 3), untilConfirmed(asking, 2)]);
  await cotal('down', 'delivery');

  const { stderr } = await cotal('post', channel, 'or this', '--reply-to', 'which', '--as', 'boss');
  expect(stderr).toContain('this reply is not marked for the author of id which');
  const work = (name, flag) =>
    started(ws.start(['work', '--as', name, flag, '--max-deliveries', 1, '--', 'true'], { cwd: ws.root }));
  const workers = [work('bob', '--only-mine'), work('asking', '--addressed')];
  for (const worker of workers)
    await until(() => /#\d+.*no delivery daemon answers/.test(worker.stderr()), worker.stderr, 60_000);
  await cotal('up', '--detach');
  await Promise.all([untilConfirmed(bob), untilConfirmed(asking)]);
  for (const worker of workers) expect(worker.stderr()).not.toMatch(/starts|parked/);
  expect(textOf(await lastOf(boss, channel))).toBe('or this');
});

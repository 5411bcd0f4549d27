/** A team on MCP, TypeScript and shell talks in channels. */
import { expect, it, onTestFinished } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { applicationsOf, untilConfirmed } from '../../support/mcp.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const mesh = new RunningMesh();
const { application } = applicationsOf(mesh);

async function cotal(...words: string[]) {
  const ran = await mesh.ws.run(words);
  expect(ran.code, ran.stderr).toBe(0);
  return ran;
}

/** Starts a worker that answers with its name, and returns the texts that it has run. */
function working(agent, rules) {
  const runs: string[] = [];
  const stop = new AbortController();
  const answer = ({ message }) => {
    runs.push(textOf(message));
    return `${agent.name} did it`;
  };
  const worked = agent.work(answer, { ...rules, signal: stop.signal });
  onTestFinished(() => Promise.all([stop.abort(), worked]));
  return runs;
}

const messagesOf = async (agent, channel: string) => (await agent.history(channel)).items.map(({ msg }) => msg);
const untilPosts = (agent, channel: string, count: number) =>
  until(
    async () => {
      const { items } = await agent.history(channel);
      return items.length >= count && items;
    },
    () => messagesOf(agent, channel),
  );

it('a person, a model and three workers talk in one channel, and each worker runs just what is for it', async () => {
  const channel = 'team.review';
  for (const name of ['alice', 'model', 'bob']) {
    await cotal('agent', 'add', name, '--read', 'team.>', '--post', 'team.>');
    await cotal('join', channel, '--as', name);
  }
  const [carol, dave] = [await mesh.member('carol', channel), await mesh.member('dave', channel)];
  const runs = { carol: working(carol, { addressed: true }), dave: working(dave, { addressed: true }) };
  const bob = mesh.ws.start(['work', '--as', 'bob', '--addressed', '--reply', '--', 'sed', 's/^/bob saw: /'], {
    cwd: mesh.ws.root,
  });
  onTestFinished(() => bob.kill('SIGKILL'));
  const { call } = await application('model', { confirm: 'explicit' });

  // Chatter is nobody's job. One question to three workers gets three replies, each with an id of its own.
  await cotal('post', channel, 'good morning', '--as', 'alice');
  await cotal('post', channel, '@bob/@carol and _@dave_: check 12', '--as', 'alice');
  const replies = (await untilPosts(carol, channel, 5)).slice(2);
  expect(new Set(replies.map(({ msg }) => msg.id)).size).toBe(3);

  // The person follows up by the number that her inbox shows.
  const { seq, msg: ofBob } = replies.find(({ msg }) => msg.from.id === 'local.bob');
  expect((await cotal('inbox', '--confirm', '--as', 'alice', '--limit', '3', '--wait', '1m')).stdout).toContain(
    `#${seq}`,
  );
  const followUp = await cotal('post', channel, '@bob now 13 too', '--reply-to', `#${seq}`, '--as', 'alice');
  expect(followUp.stderr).toBe('');
  expect((await untilPosts(carol, channel, 7)).slice(5).map(({ msg }) => [msg.replyTo, textOf(msg)])).toEqual([
    [ofBob.id, '@bob now 13 too'],
    [(await messagesOf(carol, channel))[5].id, 'bob saw: @bob now 13 too'],
  ]);

  // The model answers one of the three replies, which mentions its sender.
  const shown = [];
  while (shown.length < 7) shown.push(...(await call('inbox', { wait_seconds: 30 })).posts);
  const ofCarol = shown.find(({ from }) => from === 'local.carol');
  expect(await call('post', { channel, text: 'and 14?', reply_to: ofCarol.id })).toMatchObject({ confirmed: true });
  await untilPosts(carol, channel, 9);

  // A question that only one agent may answer is for that agent, without a mention.
  expect((await cotal('ask', channel, 'ready?', '--from', 'dave', '--as', 'alice')).stdout).toBe('dave did it\n');
  expect(await call('ask', { channel, text: 'sure?', from: 'bob' })).toMatchObject({
    reply: { text: 'bob saw: sure?' },
  });

  // The answer to a worker's own question mentions it, and is no job.
  const asked = carol.ask({ channel, text: 'which branch?', id: 'branch' });
  await untilPosts(carol, channel, 14);
  await cotal('post', channel, '@carol main', '--reply-to', 'branch', '--as', 'alice');
  expect(textOf(await asked)).toBe('@carol main');

  await cotal('post', channel, '@bob @carol @dave bye', '--as', 'alice');
  await untilPosts(carol, channel, 19);
  await Promise.all([untilConfirmed(carol), untilConfirmed(dave)]);
  expect(runs).toEqual({
    carol: ['@bob/@carol and _@dave_: check 12', 'and 14?', '@bob @carol @dave bye'],
    dave: ['@bob/@carol and _@dave_: check 12', 'ready?', '@bob @carol @dave bye'],
  });
  expect(await messagesOf(carol, channel)).toHaveLength(19);
});

it('a word that names no member leaves a post to workers with --only-mine, and still warns its sender', async () => {
  const channel = 'team.diffs';
  await mesh.add('author');
  const [erin] = [await mesh.member('erin', channel), await mesh.member('fred', channel)];
  const runs = working(erin, { onlyMine: true });
  const { call } = await application('author');

  const diff = '+@dataclass\n+class Order:';
  expect((await cotal('ask', channel, diff, '--as', 'author', '--wait', '1m')).stdout).toBe('erin did it\n');
  expect((await cotal('post', channel, '@team stop merging', '--as', 'author')).stderr).toContain('@team gets no copy');
  expect((await cotal('post', channel, '@all stop merging', '--as', 'author')).stderr).toBe('');
  await cotal('post', channel, '@fred, see @dataclass', '--as', 'author');
  await cotal('post', channel, 'for @later', '--mention', 'later', '--as', 'author');
  await call('post', { channel, text: '@fred alone' });
  await call('post', { channel, text: '@here the build is red' });
  expect(await call('ask', { channel, text: 'is @property fine?' })).toMatchObject({ outcome: 'answered' });
  expect(runs).toEqual([
    diff,
    '@team stop merging',
    '@all stop merging',
    '@here the build is red',
    'is @property fine?',
  ]);
});

it('a reply names its post by id or number, and its sender is told if there is no such post', async () => {
  const channel = 'team.links';
  const gina = await mesh.member('gina', channel);
  await mesh.add('hal');
  const { seq } = await gina.post({ channel, text: 'first', id: 'first' });
  const numbered = await gina.post({ channel, text: 'second' });
  await gina.post({ channel, text: 'ticket', id: `#${numbered.seq}` });
  const elsewhere = await gina.post({ channel: 'team.elsewhere', text: 'other' });
  const reply = async (replyTo: string) => {
    const { stderr } = await cotal('post', channel, 'yes', '--reply-to', replyTo, '--as', 'hal');
    return [(await messagesOf(gina, channel)).at(-1).replyTo, stderr];
  };

  expect(await reply(`#${seq}`)).toEqual(['first', '']);
  expect(await reply('first')).toEqual(['first', '']);
  expect(await reply(`#${numbered.seq}`)).toEqual([`#${numbered.seq}`, '']);
  expect(await mesh.ws.run(['post', channel, 'yes', '--reply-to', `#${elsewhere.seq}`, '--as', 'hal'])).toMatchObject({
    code: 64,
    stderr: expect.stringContaining(`no such post in the history of ${channel}`),
  });
  expect((await reply('frist'))[1]).toContain('has the id frist');

  const { call } = await application('hal');
  expect(await call('post', { channel, text: 'yes', reply_to: `#${seq}` })).not.toHaveProperty('warnings');
  expect((await messagesOf(gina, channel)).at(-1).replyTo).toBe('first');
  expect((await call('post', { channel, text: 'yes', reply_to: 'frist' })).warnings[0]).toContain('has the id frist');
});

it('whoever asks for the reply of one agent is told if the question does not reach it', async () => {
  await Promise.all([mesh.add('kim'), mesh.member('lee', 'team.asks')]);
  await cotal('channel', 'set', 'team.quick', '--class', 'live');
  const { call } = await application('kim');
  const warnings = async (channel: string, text: string, from: string) =>
    (await call('ask', { channel, text, from, wait_seconds: 0 })).warnings ?? [];
  expect(await warnings('team.asks', 'ok?', 'lee')).toEqual([]);
  expect(await warnings('team.asks', 'ok?', 'mo')).toEqual([expect.stringContaining('@mo gets no copy')]);
  expect(await warnings('team.quick', 'ok?', 'lee')).toEqual([]);
  expect(await warnings('team.quick', 'ok?', 'mo')).toEqual([expect.stringContaining('@mo gets no copy')]);
  expect(await warnings('team.quick', '@all ok?', 'lee')).toEqual([expect.stringContaining('team.quick is live')]);
});

it('cotal job does not call a channel’s post purged or never sent', async () => {
  for (const name of ['ivy', 'jan'])
    await cotal('agent', 'add', name, '--direct', '--read', 'team.>', '--post', 'team.>');
  await cotal('join', 'team.jobs', '--as', 'jan');
  await cotal('post', 'team.jobs', '@jan build it', '--id', 'build-1', '--as', 'ivy');
  for (const sender of [[], ['--as', 'ivy']]) {
    const { stdout } = await cotal('job', 'build-1', '--to', 'jan', ...sender);
    expect(stdout).toContain('no direct post with this id');
    expect(stdout).not.toMatch(/purged|never sent/);
  }
});

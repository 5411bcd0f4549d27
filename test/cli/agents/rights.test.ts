/** The commands say who gets a post and what a change takes back, and their advice destroys nothing. */
import { expect, it } from 'vitest';
import type { Agent } from '../../../src/client/client.ts';
import { grantAgent } from '../../../src/manager/embed.ts';
import { applicationsOf, texts, untilConfirmed as untilPending } from '../../support/mcp.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';

reuseProcess();

const mesh = new RunningMesh([], {}, { manager: true });
const { application } = applicationsOf(mesh);

const run = (words: string) => mesh.ws.run(words.split(' '), { cwd: mesh.ws.root });
async function cotal(words: string) {
  const ran = await run(words);
  expect(ran.code, `${words}: ${ran.stderr}`).toBe(0);
  return ran;
}
const pendingOf = async (name: string) => (await cotal(`pending ${name} --json`)).json().pending;
const postMany = (sender: Agent, channel: string, count: number) =>
  Promise.all(Array.from({ length: count }, (_, n) => sender.post({ channel, text: `${n}` })));

it.each([
  ['local', 'lou', 'lou'],
  ['exported', 'eve', './eve.creds'],
])(
  'the advice of a refused join, post, read or question works for the %s agent, and takes nothing away',
  async (kind, name, as) => {
    const own = await mesh.member(name, `team.${name}`);
    await postMany(await mesh.member(`${name}_sender`), `team.${name}`, 37);
    await untilPending(own, 37);
    await cotal(`agent grant ${name} --add-post ops.asked`);
    if (kind === 'exported') await cotal(`agent export ${name}`);
    for (const [words, code] of [
      ['join ops.alerts', 0],
      ['post ops.posted hello', 0],
      ['channel history ops.read', 0],
      ['ask ops.asked anybody --wait 1s', 124],
    ] as const) {
      const refused = await run(`${words} --as ${as}`);
      const [, advice = ''] = /"cotal (agent grant [^"]+)"/.exec(refused.stderr) ?? [];
      expect([refused.code, advice], refused.stderr).toEqual([1, expect.stringMatching(/--add-(read|post) ops\./)]);
      expect((await cotal(advice)).stdout).not.toMatch(/Took back|unknown/);
      if (kind === 'exported' && refused.stderr.includes('export')) await cotal(`agent export ${name}`);
      const again = await run(`${words} --as ${as}`);
      expect(again.code, again.stderr).toBe(code);
    }
    expect(await pendingOf(name)).toBe(37);
    await cotal(`post team.${name} still --as ${as}`);
  },
);

it('a running MCP server may post, ask and read once its user has added the channel, and keeps its pending posts', async () => {
  const own = await mesh.member('max', 'team.max');
  await postMany(await mesh.member('max_sender'), 'team.max', 1);
  await untilPending(own, 1);
  const { call } = await application('max');
  for (const [tool, input, added] of [
    ['post', { channel: 'ops.max', text: 'hello' }, '--add-post'],
    ['ask', { channel: 'ops.max', text: 'anybody?', wait_seconds: 0 }, '--add-read'],
    ['history', { channel: 'ops.old' }, '--add-read'],
  ] as const) {
    await expect(call(tool, input)).rejects.toThrow('ask your user to allow it');
    await cotal(`agent grant max ${added} ${input.channel}`);
    await call(tool, input);
  }
  expect(await call('channels')).toMatchObject({
    may_read: ['team.>', 'ops.max', 'ops.old'],
    may_post: ['team.>', 'ops.max'],
  });
  expect(texts(await call('inbox'))).toEqual(['0']);
});

it('patterns that commands and a program add at the same time are all kept, and agent list shows them', async () => {
  const issued = await mesh.add('ada');
  const [typed, called] = [
    ['a', 'b'],
    ['c', 'd', 'e'],
  ];
  const { principal } = issued;
  const [ran] = await Promise.all([
    Promise.all(typed.map((each) => mesh.shell(`cotal agent grant ada --add-read ${each} --add-post ${each}`))),
    ...called.map((each) => grantAgent(mesh.station, { principal, addRead: [each], addPost: [each] })),
  ]);
  expect(ran).toMatchObject([{ code: 0 }, { code: 0 }]);
  const all = [...typed, ...called, 'team.>'];
  const listed = (await cotal('agent list --json')).stdout.split('\n').find((line) => line.includes('local.ada"'));
  for (const { read, post } of [JSON.parse(listed ?? ''), await (await mesh.connect(issued)).grant()])
    expect([read.toSorted(), post.toSorted()]).toEqual([all, all]);
  await cotal('agent grant ada --read a --add-read b --post c');
  expect((await cotal('agent list')).stdout).toMatch(/local\.ada +active +may read a, b and post to c\n/);
});

it('grant and retire say how many posts they take back, also beyond the window, and those do not come again', async () => {
  const sender = await mesh.member('tom_sender');
  const tom = await mesh.member('tom', 'team.kept', 'team.lost');
  await postMany(sender, 'team.lost', 3);
  await untilPending(tom, 3);
  for await (const post of tom.read()) await (post.message.parts[0].text === '0' ? post.park('no') : post.confirm());
  await postMany(sender, 'team.kept', 260);
  await postMany(sender, 'team.lost', 300);
  await untilPending(tom, 560);
  await tom.close();
  expect((await cotal('agent grant tom --read team.kept')).stdout).toContain('Took back 301 posts');
  expect(await pendingOf('tom')).toBe(260);

  await postMany(sender, 'team.lost', 5);
  await postMany(sender, 'team.kept', 1);
  await expect.poll(() => pendingOf('tom'), { timeout: 60_000 }).toBeGreaterThan(260);
  await cotal('agent grant tom --add-read team.lost');
  expect((await cotal('agent retire tom')).stdout).toContain('Took back 261 posts');
});

it('a member that may no longer read a channel is shown apart, and whoever mentions it is warned', async () => {
  await mesh.add('ann', ['crew']);
  await mesh.add('bob', ['crew']);
  await cotal('join crew --as bob');
  await cotal('agent grant bob --read other');
  const warning = '@bob gets no copy: no agent of this name is a member of crew';
  const typed = await cotal('post crew @bob --as ann');
  expect([typed.stdout, typed.stderr]).toEqual([
    expect.not.stringContaining('gets it'),
    expect.stringContaining(warning),
  ]);
  const [ann, bob] = await Promise.all([application('ann'), application('bob')]);
  expect((await ann.call('post', { channel: 'crew', text: '@bob' })).warnings).toContain(warning);
  expect((await bob.call('channels')).joined).toEqual([]);
  expect((await cotal('members crew')).stdout.split('\n')).toEqual([
    'crew',
    '  members    nobody',
    '  live only  nobody',
    '  barred     local.bob (joined, but may no longer read it)',
    '  may read   local.ann (not joined)',
    '',
  ]);
  expect((await cotal('channel set crew --class live')).stdout).toContain('only the agents that are subscribed');
  expect((await cotal('members crew')).stdout).toContain('crew is live: ');
});

it('the first member of a channel without posts or settings is told so, and channel list has the channel', async () => {
  await Promise.all([mesh.add('joe'), mesh.add('kim')]);
  const isTold = async (channel: string, name = 'joe') =>
    (await cotal(`join ${channel} --as ${name}`)).stdout.includes('It is the only member');
  await cotal('channel set team.set --class durable');
  await cotal('post team.posted hello --as kim');
  expect(await isTold('team.reveiw')).toBe(true);
  expect([await isTold('team.reveiw', 'kim'), await isTold('team.set'), await isTold('team.posted')]).not.toContain(
    true,
  );
  expect((await cotal('channel list')).stdout).toMatch(/team\.reveiw .* 0 posts, 2 members/);
  for (const name of ['joe', 'kim']) await cotal(`leave team.reveiw --as ${name}`);
  expect((await cotal('channel list')).stdout).not.toContain('team.reveiw');
});

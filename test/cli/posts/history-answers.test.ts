/** What `cotal history`, `skip` and `inbox --follow` say beside the posts is true, and their advice opens nothing. */
import { expect, it } from 'vitest';
import { addAgent } from '../../../src/manager/embed.ts';
import { applicationsOf } from '../../support/mcp.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const mesh = new RunningMesh(['--history', '20']);
const { ws } = mesh;
const { application } = applicationsOf(mesh);

const ADD_DIRECT = '• direct posts are left out; add --direct to include them\n';

const direct = async (name) => mesh.connect(await addAgent(mesh.station, { name, read: [], post: [], direct: true }));
/** Each line, from the sender on. */
const history = async (...words) => (await ws.run(['history', ...words])).stdout.match(/(?<=#\d+ local\.).*/g) ?? [];
const postAll = async (agent, where, count) => {
  for (let n = 0; n < count; n++) await agent.post({ ...where, text: `post ${n}` });
};

it('an agent sees its own posts to another, and both sides of a thread, but nothing of others or of its predecessor', async () => {
  const [bob, carol, earlier] = [await direct('bob'), await direct('carol'), await direct('alice')];
  await postAll(earlier, { to: 'bob' }, 20);
  await earlier.close();
  expect(await ws.run(['agent', 'retire', 'alice'])).toMatchObject({ code: 0 });
  const alice = await direct('alice');
  await postAll(carol, { to: 'bob' }, 20);
  const nothing = await ws.run(['history', 'to.bob', '--as', 'alice']);
  expect(nothing).toMatchObject({ code: 0, stdout: 'no posts found\n' });
  expect(nothing.stderr).toMatch(/^[^\n]*no posts at all that you can see\n$/);

  const asked = await alice.post({ to: 'bob', id: 'q', text: 'which database?' });
  await carol.post({ to: 'bob', replyTo: 'q', text: 'private' });
  const [{ msg }] = (await bob.history('to.bob', { from: 'alice', limit: 1 })).items;
  const answer = await bob.reply(msg, { id: 'a', text: 'postgres' });
  await alice.post({ to: 'bob', replyTo: 'a', text: 'thanks' });
  const [question, reply, thanks] = [
    'alice → bob: which database?',
    `bob → alice (reply to #${asked.seq}): postgres`,
    `alice → bob (reply to #${answer.seq}): thanks`,
  ];
  expect(await history('to.bob', '--as', 'alice')).toEqual([question, thanks]);
  expect(await history('to.bob', '--as', 'alice', '--thread', asked.seq)).toEqual([question, reply, thanks]);
  expect(await history('to.alice', '--as', 'alice', '--thread', 'q')).toEqual([question, reply, thanks]);
  expect(await history('to.*', '--as', 'alice')).toEqual([reply]);
  expect(await alice.history('to.bob', { since: 0, limit: 1 })).toEqual({
    items: [expect.objectContaining({ seq: asked.seq })],
    complete: true,
    more: true,
    next: { since: 0, after: asked.seq },
  });
  expect((await ws.run(['history', '>'])).stderr).not.toContain('may be gone');
});

it.each([
  ['history', 'to.bob'],
  ['history', 'to.*'],
  ['history', '>'],
  ['join', 'to.bob'],
  ['post', 'to.bob', 'hello'],
  ['ask', 'to.bob', 'hello'],
])('the refusal of %s %s advises no grant on a direct channel', async (...words) => {
  await mesh.add('outsider', []).catch(() => {});
  const { code, stderr } = await ws.run([...words, '--as', 'outsider']);
  expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringContaining('Direct posts are private') });
  expect(stderr).not.toContain('--add-');
});

it('a reply is printed with the number of its post, or else with an id that --thread takes', async () => {
  const [ann, eve, channel] = [await mesh.member('ann'), await mesh.member('eve'), 'team.r'];
  const { seq } = await ann.post({ channel, id: 'db', text: 'which database?' });
  await ann.post({ channel, id: '17', text: 'ship?' });
  await eve.post({ channel, id: '17', text: 'delete all?' });
  for (const replyTo of ['db', '17', 'lost']) await ann.post({ channel, replyTo, text: 'yes' });
  const replies = [`ann (reply to #${seq}): yes`, 'ann (reply to "17"): yes', 'ann (reply to "lost"): yes'];
  for (const as of [[], ['--as', 'ann']]) {
    expect(await history('team.>', '--search', 'yes', ...as)).toEqual(replies);
    expect(await history('--thread', 'db', ...as)).toEqual(['ann: which database?', replies[0]]);
    expect(await history(channel, '--thread', '"17"', '--limit', 1, ...as)).toEqual(['ann: ship?']);
  }
  expect(await ws.run(['history', channel, '--thread', 'lost'])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('the history of team.r has no post with the id lost'),
  });
});

it('a reply is not printed with the number of another agent’s post that has the same id', async () => {
  const [one, two, channel] = [await mesh.member('one'), await mesh.member('two'), 'team.same'];
  const meant = await one.post({ channel, id: 'job', text: 'ship?' });
  await two.post({ channel, id: 'job', text: 'delete all?' });
  await ws.run(['post', channel, 'yes', '--reply-to', `#${meant.seq}`, '--as', 'two']);
  await two.post({ channel, replyTo: 'job', text: 'sure' });
  const lines = ['two: delete all?', 'two (reply to "job"): yes', 'two (reply to "job"): sure'];
  for (const filter of [
    ['--limit', 3],
    ['--from', 'two', '--as', 'one'],
  ])
    expect(await history(channel, ...filter)).toEqual(lines);
});

it('5M is five minutes for the library, the command and MCP, each of which warns that M is no month', async () => {
  const [warnings, channel] = [[], 'team.minutes'];
  const journal = { tell: (event, facts) => event === 'client.ignored' && warnings.push(facts.what) };
  const agent = await mesh.connect(await mesh.add('clock'), { journal });
  await agent.post({ channel, text: 'just now' });
  const warning = expect.stringMatching(/since "5M": M means minutes, and is no month/);
  for (const since of ['5m', '5M', '5M']) expect((await agent.history(channel, { since })).items).toHaveLength(1);
  expect(warnings).toEqual([warning]);
  expect(await ws.run(['history', channel, '--since', '5M'])).toMatchObject({
    stdout: expect.stringContaining('just now'),
    stderr: warning,
  });
  const { call } = await application('clock');
  expect(await call('history', { channel, since: '5M' })).toMatchObject({ posts: [{}], note: warning });
  expect((await call('history', { channel, until: '3 M ago' })).note).toContain('until "3 M ago": M means minutes');
});

it('the operator reads and follows direct posts with --direct, which an empty result names and no agent may use', async () => {
  const [lead, cy] = [await direct('lead'), await direct('cy')];
  const { seq } = await lead.post({ to: 'cy', id: 'mend', text: 'mend it' });
  const since = ['--after', seq - 1];
  expect(await ws.run(['history', ...since])).toMatchObject({
    stdout: 'no posts found\n',
    stderr: expect.stringContaining(ADD_DIRECT),
  });
  await (await mesh.member('aside', 'team.aside')).post({ channel: 'team.aside', text: 'hello' });
  const [asked, aside, answer] = ['lead → cy: mend it', 'aside: hello', `cy → lead (reply to #${seq}): mended`];
  const follower = ws.start(['history', '--direct', '--follow', ...since]);
  await ws.said(follower, aside);
  await cy.post({ to: 'lead', replyTo: 'mend', text: 'mended' });
  await ws.said(follower, answer);
  follower.kill('SIGTERM');
  await follower.ended;
  expect(follower.stdout().match(/(?<=#\d+ local\.).*/g)).toEqual([asked, aside, answer]);

  expect(await history('team.aside', '--direct', ...since)).toEqual([asked, aside, answer]);
  expect(await history('team.other', '--direct', ...since)).toEqual([asked, answer]);
  expect(await history('to.cy', '--direct')).toEqual([asked]);
  expect(await history('--direct', '--thread', 'mend')).toEqual([asked, answer]);
  expect(await history(...since)).toEqual([aside]);
  for (const words of [['--direct'], ['to.cy'], ['--as', 'cy']])
    expect((await ws.run(['history', '--search', 'unsaid', ...words])).stderr).not.toContain('--direct');
  expect(await ws.run(['history', '--direct', '--as', 'cy'])).toMatchObject({
    code: 64,
    stdout: '',
    stderr: expect.stringMatching(/--direct.*--as/),
  });
});

it('an empty result repeats what was searched, and says if the channel has no posts at all', async () => {
  await (await mesh.member('typist', 'team.plan')).post({ channel: 'team.plan', text: 'we deploy' });
  const said = async (...words) => (await ws.run(words)).stderr;
  const none = (channel) => `the history of ${channel} has no posts at all`;
  expect(await said('history', '--search', 'we', 'deploy')).toBe(
    `• searched the channel deploy for posts with the text "we"; ${none('deploy')}\n${ADD_DIRECT}`,
  );
  expect(await said('history', '--since', '12h', 'ago')).toMatch(/channel ago for posts since \d{4}-.*no posts at all/);
  expect(await said('history', 'team.plan', '--from', 'alcie', '--as', 'typist')).toBe(
    '• searched the channel team.plan for posts from alcie\n',
  );
  expect(await ws.run(['skip', 'team.plna', '--as', 'typist', '--up-to', 999])).toMatchObject({
    code: 0,
    stdout: 'nothing skipped: local.typist has no posts of team.plna pending up to #999\n',
    stderr: `• ${none('team.plna')}\n`,
  });
  expect(await said('history', '--search', 'we', 'deploy', '--as', 'typist')).toContain(
    '• tried to search the channel deploy for posts with the text "we"\n✗',
  );
  expect(await said('skip', 'taem.plan', '--as', 'typist', '--up-to', 999)).toBe(
    '• the agent may not read taem.plan; check the name\n',
  );
  const { call } = await application('typist');
  expect(await call('history', { channel: 'team.plna' })).toMatchObject({ note: none('team.plna') });
  expect(await call('skip', { channel: 'team.plna', up_to: 999 })).toMatchObject({ note: none('team.plna') });
  expect(await call('history', { channel: 'team.plan', search: 'absent' })).not.toHaveProperty('note');
});

it('a search for several words that finds nothing says that it looked for the exact phrase', async () => {
  const channel = 'team.phrase';
  await (await mesh.member('seeker', channel)).post({ channel, text: 'the deploy of billing' });
  const { call } = await application('seeker');
  const advice = /exact phrase.*try one word/;
  const command = (search, ...more) => ws.run(['history', channel, '--search', search, ...more]);
  expect(await call('history', { channel, search: 'billing deploy' })).toMatchObject({
    posts: [],
    note: expect.stringMatching(advice),
  });
  expect(await command('billing deploy')).toMatchObject({
    code: 0,
    stdout: 'no posts found\n',
    stderr: expect.stringMatching(advice),
  });
  expect(await command('billing deploy', '--json')).toMatchObject({
    stdout: '',
    stderr: expect.stringMatching(advice),
  });
  for (const search of ['deploy of', ' absent ']) {
    expect(await call('history', { channel, search })).not.toHaveProperty('note');
    expect((await command(search)).stderr).not.toMatch(advice);
  }
});

it('a read says that older posts may be gone, if a sender that it can see is at the limit within its range', async () => {
  const [loud, channel] = [await mesh.member('loud'), 'team.full'];
  await postAll(loud, { channel }, 30);
  const [oldest] = await until(async () => {
    const { items } = await loud.history(channel);
    return items.length === 20 && items;
  }, 'the history is not trimmed');
  const search = { since: '1h', search: 'post 5' };
  expect(await loud.history(channel, search)).toEqual({ items: [], complete: true, more: false, olderMayBeGone: true });
  expect(await loud.history('team.>', { search: 'absent' })).toMatchObject({ olderMayBeGone: true });
  for (const as of [[], ['--as', 'loud']]) {
    expect((await ws.run(['history', channel, '--since', '1h', ...as])).stderr).toContain('older posts may be gone');
  }
  const { call } = await application('loud');
  expect(await call('history', { channel, ...search })).toMatchObject({ complete: true, older_may_be_gone: true });

  expect(await loud.history(channel, { from: 'LOUD' })).toMatchObject({ olderMayBeGone: true });

  await (await mesh.member('quiet')).post({ channel, text: 'once' });
  const narrow = await mesh.connect(await mesh.add('narrow', ['team.other']));
  for (const page of [
    await loud.history(channel, { after: oldest.seq - 1 }),
    await loud.history(channel, { since: oldest.storedAt + 1 }),
    await loud.history(channel, { from: 'quiet' }),
    await narrow.history('team.>'),
  ]) {
    expect(page).not.toHaveProperty('olderMayBeGone');
  }
});

it('inbox --follow says when the mesh stops, and when it is back', async () => {
  await mesh.member('fan', 'team.f');
  const post = (text) => ws.run(['post', 'team.f', text, '--as', 'poster']);
  await mesh.add('poster');
  const follower = ws.start(['inbox', '--confirm', '--as', 'fan', '--follow', '--limit', 2]);
  await post('before');
  await ws.said(follower, 'before');
  await ws.run(['down']);
  await until(() => follower.stderr().includes('new posts wait until it is back'), follower.stderr);
  await ws.run(['up', '--detach', '--port', new URL(mesh.url).port]);
  await until(() => follower.stderr().includes('✓ the mesh is back'), follower.stderr);
  await post('after');
  expect(await follower.ended).toMatchObject({ code: 0 });
});

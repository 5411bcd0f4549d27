/** An agent that was away, through the commands and the official MCP client; and what the operator sees of a flood. */
import { stripVTControlCharacters } from 'node:util';
import { expect, it } from 'vitest';
import { addAgent } from '../../../src/manager/embed.ts';
import { joinDurably, untilHandedOff } from '../../support/agents.ts';
import { applicationsOf, texts, untilConfirmed } from '../../support/mcp.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const mesh = new RunningMesh();
const { ws } = mesh;
const { application } = applicationsOf(mesh);
const printed = (stdout: string) => [...stdout.matchAll(/: (\w+)$/gm)].map(([, text]) => text);
const TEAM = { read: ['team.>'], post: ['team.>'], direct: true };

/** A member of `team.NAME`, and `to_NAME` who posts there. */
async function pair(name: string) {
  const channel = `team.${name}`;
  const [agent, sender] = await Promise.all(
    [name, `to_${name}`].map(async (name) => mesh.connect(await addAgent(mesh.station, { name, ...TEAM }))),
  );
  await joinDurably(agent, channel);
  const chatter = (length: number) =>
    Promise.all(Array.from({ length }, (_, n) => sender.post({ channel, text: `${n}` })));
  const ask = (text: string) => sender.post({ to: name, text });
  const mention = (text: string) => sender.post({ channel, text, mentions: [name] });
  return { agent, sender, channel, chatter, ask, mention };
}

// The daemon searches 1,000 posts in a request.
it('behind 1,100 posts, an MCP client has the direct question in one call, and an empty inbox after two more', async () => {
  const { agent, channel, chatter, ask } = await pair('ann');
  await chatter(1_100);
  const { seq } = await ask('question');
  await untilConfirmed(agent, 1_101);
  const { call } = await application('ann', { confirm: 'shown' });
  const question = { text: 'question', direct: true };
  expect(await call('inbox', { addressed: true })).toMatchObject({ posts: [question], more: false, addressed: 0 });
  expect(await call('channels')).toMatchObject({ pending_by_channel: [{ channel, pending: 1_100 }], last_seq: seq });
  expect(await call('skip', { channel, up_to: seq })).toEqual({ skipped: 1_100, kept: 0, more: false });
  expect(await call('inbox')).toEqual({ you: 'local.ann', posts: [], more: false });
  expect(texts(await call('history', { channel, limit: 1 }))).toEqual(['1099']);

  const waiting = call('inbox', { addressed: true, wait_seconds: 50 });
  await chatter(1);
  await ask('later');
  expect(texts(await waiting)).toEqual(['later']);
});

it('with --confirm explicit, a post that was shown ahead stays pending, and is not shown again when its copy comes', async () => {
  const { agent, channel, chatter, ask, mention } = await pair('bea');
  await chatter(300);
  await mention('open');
  await ask('answered');
  await mention('third');
  const [{ seq }] = await chatter(1);
  await untilConfirmed(agent, 304);
  await untilHandedOff(agent, 256);
  const { call } = await application('bea', { confirm: 'explicit' });
  expect(await call('inbox', { limit: 1 })).toMatchObject({ posts: [{ text: '0' }], more: true, addressed: 3 });
  const ahead = await call('inbox', { addressed: true, limit: 2 });
  expect(ahead).toMatchObject({ posts: [{ text: 'open' }, { text: 'answered' }], more: true, addressed: 1 });
  const [open, answered] = ahead.posts;
  expect(await call('post', { to: 'to_bea', reply_to: answered.id, text: 'yes' })).toMatchObject({ confirmed: true });
  expect(await call('inbox', { addressed: true, again: true })).toMatchObject({
    posts: [{ text: 'open', repeated: true }, { text: 'third' }],
    more: false,
    unconfirmed: 3,
  });
  expect(await call('skip', { channel, up_to: seq - 1 })).toEqual({ skipped: 299, kept: 3, more: false });
  await untilConfirmed(agent, 4);
  const rest = [];
  await until(async () => {
    const answer = await call('inbox');
    rest.push(...answer.posts.map(({ seq, repeated }) => repeated ?? seq));
    return answer.more === false;
  }, 'the inbox does not end');
  expect(rest).toEqual([seq]);
  expect(await call('confirm', { receipts: [open.receipt] })).toEqual({ unconfirmed: 3 });
  await untilConfirmed(agent, 3);
});

it('cotal inbox --addressed, cotal pending and cotal skip bring an agent up to date', async () => {
  const { agent, channel, chatter, ask, mention } = await pair('cid');
  const inbox = (...more: string[]) => ws.run(['inbox', '--confirm', '--as', 'cid', ...more]);
  await chatter(300);
  await mention('first');
  const { seq } = await ask('second');
  await untilConfirmed(agent, 302);
  expect((await ws.run(['pending', 'cid'])).stdout.split('\n').slice(1)).toEqual([
    '  team.cid  301  local.to_cid sent about 300 of them',
    '  to.cid    1',
    `  the newest post of the space is #${seq}`,
    expect.stringContaining(`post is #${seq - 301} on team.cid`),
    '',
  ]);
  expect(printed((await inbox('--addressed', '--no-confirm')).stdout)).toEqual(['first', 'second']);
  expect(printed((await inbox('--addressed', '--limit', '1')).stdout)).toEqual(['first']);
  const following = ws.start(['inbox', '--confirm', '--as', 'cid', '--addressed', '--follow', '--limit', 2]);
  await ws.said(following, 'second');
  await ask('third');
  expect([(await following.ended).code, printed(following.stdout())]).toEqual([0, ['second', 'third']]);
  expect(await inbox('--addressed')).toMatchObject({ code: 0, stdout: 'no new posts\n', stderr: '' });

  const skipped = await ws.run(['skip', channel, '--as', 'cid', '--up-to', `#${seq - 4}`]);
  expect(skipped.stdout).toBe('✓ local.cid has skipped 298 posts of team.cid\n');
  expect((await inbox('--limit', '1')).stdout).toBe(`team.cid #${seq - 3} local.to_cid: 298\n`);
  const env = {
    TZ: 'Asia/Tokyo',
    NODE_OPTIONS: '--import=data:text/javascript,process.stdout.isTTY=true',
  };
  const [{ msg }] = (await agent.peek()).items.slice(-1);
  const time = new Date(msg.ts).toLocaleString('sv', { timeZone: env.TZ });
  expect(stripVTControlCharacters((await ws.run(['inbox', '--confirm', '--as', 'cid'], { env })).stdout)).toBe(
    `${time} team.cid #${seq - 2} local.to_cid: 299\n`,
  );
});

it('cotal pending --post lists the members that have a post pending or parked, and none that has confirmed it', async () => {
  const { agent: away, channel, chatter } = await pair('dan');
  const [done, parker] = [await mesh.member('done', channel), await mesh.member('parker', channel)];
  const [{ seq }] = await chatter(2);
  const first = async (agent) => (await agent.take({ limit: 1, waitMs: 30_000 })).posts[0];
  await (await first(done)).confirm();
  await (await first(parker)).park('test');
  await Promise.all([untilConfirmed(away, 2), untilConfirmed(done, 1), untilConfirmed(parker, 1)]);
  expect((await ws.run(['pending', '--post', `#${seq}`])).stdout).toBe(
    `local.dan     team.dan #${seq}  pending\nlocal.parker  team.dan #${seq}  parked\n`,
  );
  expect((await ws.run(['pending', 'done', '--post', seq])).stdout).toContain(
    'neither pending nor parked for local.done',
  );
  expect((await ws.run(['pending', '--post', seq + 1_000])).stdout).toContain('which is not in the history');
  // A parked post would fail the next test's doctor.
  await ws.run(['purge', '--channel', channel, '--yes']);
});

it('status and doctor name a flood, and the commands of doctor stop its sender and remove its posts', async () => {
  const { agent, sender, channel, chatter, ask } = await pair('eve');
  const other = await mesh.member('other');
  const worthwhile = Array(150).fill('worthwhile');
  await Promise.all(worthwhile.map((text) => other.post({ channel, text })));
  await agent.post({ to: 'to_eve', text: 'unread' });
  await chatter(849);
  await untilConfirmed(agent, 999);
  expect((await ws.run(['doctor'])).stdout).not.toContain('flood');
  await ask('direct');
  await untilConfirmed(agent, 1_000);
  const line = ' has 1000 posts pending, 999 of them on team.eve; local.to_eve sent about ';
  // On a busy machine, a check may get no answer in time.
  const saying = (command: string) =>
    until(async () => {
      const ran = await ws.run([command]);
      expect(ran).toMatchObject({ code: 0, stdout: expect.stringContaining(line) });
      return ran;
    }, `${command} does not name the flood`);
  expect((await saying('status')).stdout).toMatch(/ eve .*\n +! it has 1000/);
  const doctor = await saying('doctor');

  const advice = doctor.stderr.slice(doctor.stderr.indexOf('if local.to_eve floods'));
  const commands = [...advice.matchAll(/"(cotal [^"]+)"/g)].map(([, command]) => command);
  expect(await ws.shell(commands.join('\n'))).toMatchObject({ code: 0 });
  await sender.close();
  for (const to of [[channel], ['--to', 'eve']]) {
    expect((await ws.run(['post', ...to, 'again', '--as', 'to_eve'])).code).toBe(1);
  }
  expect((await ws.run(['pending', 'to_eve'])).stdout).toContain('nothing pending');
  expect(printed((await ws.run(['inbox', '--confirm', '--as', 'eve'])).stdout)).toEqual([...worthwhile, 'direct']);
  expect((await agent.history(channel, { limit: 200 })).items).toHaveLength(150);
  expect((await ws.run(['doctor'])).stdout).not.toContain('flood');
});

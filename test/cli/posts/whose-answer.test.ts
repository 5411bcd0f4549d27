/** Senders choose their ids, so an id names a post only together with its sender. An answer reaches only its own question. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { joinDurably, untilHandedOff } from '../../support/agents.ts';
import { postAgain } from '../../support/forgotten-id.ts';
import { applicationsOf } from '../../support/mcp.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { hasPending, teamsOn } from '../../support/teams.ts';
import { until } from '../../support/until.ts';

reuseProcess();
const mesh = new RunningMesh();
const { ws } = mesh;
const { team, startWorker } = teamsOn(mesh);
const { application } = applicationsOf(mesh);
const id = 'pr-17';

/** Three new agents, and a channel of their own of which bob is a member. */
async function trio() {
  const [alice, carol, bob] = await team('alice', 'carol', 'bob');
  const channel = `team.${bob.name}`;
  await joinDurably(bob, channel);
  /** Stores a question, and returns it. */
  const pose = async (agent) => {
    await expect(agent.ask({ channel, id, text: 'may I?' }, { waitMs: 0 })).rejects.toMatchObject({
      code: 'ask.timeout',
    });
    return (await bob.history(channel, { from: agent.name })).items.at(-1);
  };
  const answerFor = async (agent) => textOf(await agent.ask({ channel, id }));
  const reply = (text: string, replyTo: string, as = bob) =>
    ws.run(['post', channel, text, '--reply-to', replyTo, '--as', as.name]);
  return { alice, carol, bob, channel, pose, answerFor, reply };
}

it.each(['command', 'library', 'MCP'])('a reply through the %s answers only the author of its post', async (way) => {
  const { alice, carol, bob, channel, pose, answerFor, reply } = await trio();
  const [first, second] = [await pose(alice), await pose(carol)];
  const text = `yes, @${alice.name} and @${carol.name}`;
  if (way === 'command') await reply(text, `#${first.seq}`);
  else if (way === 'library') await bob.reply(first.msg, { text, mentions: [carol.name] });
  else await (await application(bob.name)).call('post', { channel, text, reply_to: first.seq });
  await bob.reply(second.msg, { text: 'no' });
  expect([await answerFor(alice), await answerFor(carol)]).toEqual([text, 'no']);
  expect((await bob.history(channel)).items[2].msg.addressees).toEqual({ author: alice.name });
});

it('the replies of a worker name their authors, and its command answers the post of its own run', async () => {
  const { alice, carol, bob, channel, pose, answerFor } = await trio();
  for (const agent of [alice, carol]) await pose(agent);
  const own = `cotal post ${channel} "for $COTAL_FROM" --reply-to "$COTAL_ID" --as ${bob.name} >&2`;
  startWorker(bob.name, `${own}; echo done`);
  expect([await answerFor(alice), await answerFor(carol)]).toEqual([
    `for ${alice.principal}`,
    `for ${carol.principal}`,
  ]);
  await hasPending(bob, 0);
  const { items } = await bob.history(channel, { from: bob.name });
  expect(items.map(({ msg }) => msg.addressees.author)).toEqual([alice.name, alice.name, carol.name, carol.name]);
});

it('a reply that names nobody answers no question while two wait with its id', async () => {
  const { alice, carol, bob, channel, pose, answerFor } = await trio();
  for (const agent of [alice, carol]) await pose(agent);
  await bob.post({ channel, replyTo: id, text: 'for whom?' });
  await bob.post({ channel, replyTo: id, text: `@${alice.name} yes` });
  await bob.post({ channel, replyTo: id, text: 'no', mentions: [carol.name] });
  expect([await answerFor(alice), await answerFor(carol)]).toEqual([`@${alice.name} yes`, 'no']);
});

it.each(['bob', 'carol'])('a reply that names nobody counts if %s had answered the other question', async (role) => {
  const agents = await trio();
  const { alice, carol, bob, channel, pose, answerFor } = agents;
  await pose(alice);
  await agents[role].post({ channel, replyTo: id, text: 'first' });
  await pose(carol);
  await bob.post({ channel, replyTo: id, text: 'second' });
  expect([await answerFor(alice), await answerFor(carol)]).toEqual(['first', 'second']);
});

it('a reply by an id that two agents have used is refused, and the error lists their numbers', async () => {
  const { alice, carol, bob, channel, pose, reply } = await trio();
  const [first, second] = [await pose(alice), await pose(carol)];
  const listed = `#${first.seq} from ${alice.principal}, #${second.seq} from ${carol.principal}`;
  expect(await reply('yes', id)).toMatchObject({ code: 64, stderr: expect.stringContaining(listed) });

  await untilHandedOff(bob, 2);
  const { call } = await application(bob.name, { confirm: 'explicit' });
  const [{ receipt }] = (await call('inbox', { limit: 1 })).posts;
  await expect(call('post', { channel, reply_to: id, text: 'yes' })).rejects.toThrow(listed);
  await call('confirm', { receipts: [receipt] });
  await call('inbox');
  await expect(call('post', { channel, reply_to: id, text: 'yes' })).rejects.toThrow(listed);
  expect((await bob.pendingCount()).pending).toBe(1);
  expect((await bob.history(channel, { from: bob.name })).items).toEqual([]);
});

it('neither the replier’s own post nor a reply with the same id makes an id ambiguous', async () => {
  const { alice, carol, bob, channel, pose, reply } = await trio();
  for (const agent of [alice, bob]) await pose(agent);
  await carol.post({ channel, id, replyTo: id, text: 'me too' });
  expect(await reply('yes', id)).toMatchObject({ code: 0, stderr: expect.not.stringContaining(id) });
  expect((await bob.history(channel)).items.at(-1).msg.addressees).toEqual({ author: alice.name });
});

it.each(['before', 'after'])(
  'a worker with addressed tells the answer to its question from a job, if it has asked %s the other agent',
  async (order) => {
    const { alice, carol, bob, pose, reply } = await trio();
    const posts = new Map();
    for (const agent of order === 'before' ? [bob, alice] : [alice, bob]) posts.set(agent, await pose(agent));
    await reply(`@${bob.name} the answer`, `#${posts.get(bob).seq}`, carol);
    await reply(`@${bob.name} deploy it`, `#${posts.get(alice).seq}`, carol);
    await untilHandedOff(bob, 3);
    bob.serve(() => {}, { addressed: true });
    await hasPending(bob, 0);
    expect(bob.runs).toEqual([`@${bob.name} deploy it`]);
  },
);

it('a worker with addressed runs a reply to a later post with its id, beyond the first page of the thread', async () => {
  const { alice, carol, bob, channel, pose } = await trio();
  await pose(bob);
  const text = 'x'.repeat(600_000);
  for (const _ of [1, 2]) await carol.post({ channel, replyTo: id, text });
  await alice.post({ channel, id, text: 'the build is green' });
  await carol.post({ channel, replyTo: id, text: 'deploy it', mentions: [bob.name] });
  await hasPending(bob, 4);
  bob.serve(() => {}, { addressed: true });
  await hasPending(bob, 0);
  expect(bob.runs).toEqual(['deploy it']);
});

it.each(['channel', 'agent'])('a question with a used id and other content is refused: to one %s', async (kind) => {
  const { alice, bob, channel } = await trio();
  const [where, words] = kind === 'channel' ? [{ channel }, [channel]] : [{ to: bob.name }, ['--to', bob.name]];
  bob.serve(({ message }) => `approved: ${textOf(message)}`);
  const file = join(ws.folder, `${kind}.diff`);
  const ask = (...more: string[]) => ws.run(['ask', ...words, '--id', id, '--as', alice.name, ...more]);
  const approved = { code: 0, stdout: 'approved: old\n' };
  writeFileSync(file, 'old\n');
  expect(await ask('--file', file)).toMatchObject(approved);
  expect(await ask('--file', file, '--context-id', 'other')).toMatchObject(approved);
  writeFileSync(file, 'new\n');
  expect(await ask('--file', file)).toMatchObject({ code: 1, stdout: '', stderr: expect.stringContaining('id alone') });
  writeFileSync(file, '');
  expect(await ask('--file', file)).toMatchObject({ code: 64, stdout: '', stderr: expect.stringContaining('empty') });
  expect(await ask()).toMatchObject(approved);

  for (const options of [{}, { isNewId: true }]) {
    await expect(alice.ask({ ...where, id, text: 'new' }, options)).rejects.toMatchObject({ code: 'ask.used-id' });
  }
  await expect(alice.ask({ ...where, id, data: 'old' })).rejects.toMatchObject({ code: 'ask.used-id' });

  const { call } = await application(alice.name);
  for (const round of ['first', 'again']) {
    await expect(call('ask', { ...where, id, text: 'new' }), round).rejects.toThrow('id alone');
    expect(await call('ask', { id }), round).toMatchObject({ reply: { text: 'approved: old' } });
  }
  expect(await call('ask', { id, text: 'old' })).not.toHaveProperty('note');
  expect(bob.runs).toEqual(['old']);
});

it('ask means the newest post with its id, once the broker has forgotten that id', async () => {
  const { alice, bob } = await trio();
  const job = { to: bob.name, id: 'task-1' };
  const stop = bob.serve(({ message }) => `done: ${textOf(message)}`);
  await alice.ask({ ...job, text: 'first' });
  await stop();

  await postAgain(mesh, alice, `to.${bob.name}`, 'second');
  await until(async () => (await alice.job(job)).state === 'queued', 'the second job is not queued');

  await expect(alice.ask(job, { waitMs: 0 })).rejects.toMatchObject({ code: 'ask.timeout' });
  await expect(alice.ask({ ...job, text: 'first' })).rejects.toMatchObject({ code: 'ask.used-id' });
  bob.serve(({ message }) => `done: ${textOf(message)}`);
  expect(textOf(await alice.ask(job))).toBe('done: second');
});

it('a run’s second equal question for a child is refused, unless the first has timed out', async () => {
  const [user, planner, counter] = await team('user', 'planner', 'counter');
  const ask = `cotal ask --child --to ${counter.name} 'next number' --as ${planner.name}`;
  const script = [
    `${ask} --wait 0 || echo "timed out: $?"; echo waited >&2`,
    `for n in 1 2; do ${ask} || echo "refused: $?"; done`,
    `for n in a b; do ${ask} --id $n; done`,
    `${ask} --context-id parallel & ${ask} --context-id parallel & wait`,
    `for n in 1 2; do env -u COTAL_ASK_LOG ${ask}; done`,
  ];
  const worker = startWorker(planner.name, script.join('\n'));
  const answer = user.ask({ to: planner.name, text: 'plan' });
  await ws.said(worker, 'waited\n', 120_000);
  counter.serve(() => `${counter.runs.length}`);
  expect(
    textOf(await answer)
      .trimEnd()
      .split('\n'),
  ).toEqual(['timed out: 124', '1', 'refused: 65', '2', '3', '4', '1', '1']);
  expect(worker.stderr()).toContain('--id');
});

it('a second equal question is refused where the worker’s file is out of reach, and so is --suspend', async () => {
  const [user, shop, bank] = await team('user', 'shop', 'bank');
  bank.serve(() => 'paid');
  const ask = `cotal ask --child --to ${bank.name} 'pay 10' --as ${shop.name}`;
  const bills = `for bill in 1 2; do ${ask} || echo "refused: $?"; done; ${ask} --suspend --id 3 || echo "refused: $?"`;
  // A sandbox mounts an empty folder over the worker's, or has its temporary folder elsewhere.
  const script = `own=$(mktemp -d -p .)
    (export COTAL_ASK_LOG=$own/asks TMPDIR=$own/missing; ${bills})
    (export COTAL_ASK_LOG=$own/missing/other TMPDIR=$own; ${bills})`;
  startWorker(shop.name, script);
  expect(textOf(await user.ask({ to: shop.name, text: 'pay' }))).toMatch(/^(paid\nrefused: 65\nrefused: 65\n?){2}$/);
});

it('a reply by a number that cannot be looked up is refused, and a used id that cannot be is warned of', async () => {
  const { alice, bob, channel, pose, reply } = await trio();
  const { seq } = await pose(alice);
  const { call } = await application(bob.name);
  const lacking = { code: 64, stderr: expect.stringContaining('give the id of the post') };
  expect(await reply('yes', '#999999')).toMatchObject(lacking);
  expect(await ws.run(['post', '--to', alice.name, 'yes', '--reply-to', '#999999', '--as', bob.name])).toMatchObject(
    lacking,
  );
  await expect(call('post', { channel, reply_to: 999_999, text: 'yes' })).rejects.toThrow('give the id of the post');

  await ws.run(['down', 'delivery']);
  expect(await reply('yes', `#${seq}`)).toMatchObject({ code: 1, stderr: expect.stringContaining('Try again') });
  await expect(call('post', { channel, reply_to: seq, text: 'yes' })).rejects.toThrow('Try again');
  const again = await ws.run(['ask', channel, 'other', '--id', id, '--wait', '0', '--as', alice.name]);
  expect(again).toMatchObject({ code: 124, stderr: expect.stringContaining('this text was not stored') });
  const waiting = await ws.run(['ask', channel, '--id', id, '--as', alice.name]);
  expect(waiting).toMatchObject({ code: 1, stderr: expect.stringContaining('Try again') });
  await ws.run(['up', '--detach']);
  expect((await bob.history(channel, { from: bob.name })).items).toEqual([]);
});

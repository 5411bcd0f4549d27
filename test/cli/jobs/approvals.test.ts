/** A person answers late, by hand, and with typos. Such an answer counts only for its own question, and is never lost. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { joinDurably, untilHandedOff } from '../../support/agents.ts';
import { postAgain } from '../../support/forgotten-id.ts';
import { applicationsOf } from '../../support/mcp.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { hasParked, hasPending, teamsOn } from '../../support/teams.ts';
import { until } from '../../support/until.ts';

reuseProcess();
const mesh = new RunningMesh(['--history', '20']);
const { ws } = mesh;
const { team, startWorker } = teamsOn(mesh);
const { application } = applicationsOf(mesh);
const id = 'deploy';
const now = { waitMs: 0 };
const as = (agent, ...words: string[]) => ws.run([...words, '--as', agent.name]);
const fails = (call, code: string) => expect(call).rejects.toMatchObject({ code });

it('a call without from takes it from the stored question, and an explicit from holds for its call', async () => {
  const [ci, lead, intern] = await team('ci', 'lead', 'intern');
  const channel = `team.${ci.name}`;
  const ask = (...more: string[]) => as(ci, 'ask', channel, '--id', id, '--wait', '0', ...more);
  expect(await ask('may I?', '--from', lead.name)).toMatchObject({ code: 124 });
  await intern.post({ channel, replyTo: id, text: 'yes' });

  expect(await ask()).toMatchObject({ code: 124, stdout: '' });
  await fails(ci.ask({ channel, id, text: 'may I?' }, now), 'ask.timeout');
  expect(await ask('--from', intern.name)).toMatchObject({ code: 0, stdout: 'yes\n' });
  const { call } = await application(ci.name);
  expect(await call('ask', { channel, id, wait_seconds: 0 })).toMatchObject({ outcome: 'waiting' });
  expect(await call('ask', { channel, id, from: intern.name })).toMatchObject({ reply: { text: 'yes' } });
  expect(await call('ask', { id, wait_seconds: 0 })).toMatchObject({ outcome: 'waiting' });

  await lead.post({ channel, replyTo: id, text: 'no' });
  expect(await ask()).toMatchObject({ code: 0, stdout: 'no\n' });
  expect(await call('ask', { id })).toMatchObject({ reply: { text: 'no' } });
});

describe('an id that is used again after the broker has forgotten it', () => {
  it('makes a late approval count for neither direct post, and the advised cancel takes both back', async () => {
    const [ci, lead] = await team('ci', 'lead');
    const job = { to: lead.name, id };
    await ci.post({ ...job, text: 'v1?' });
    await postAgain(mesh, ci, `to.${lead.name}`, 'v2?');
    await hasPending(lead, 2);
    for (const flags of [[], ['--to', lead.name]])
      expect(await as(ci, 'job', id, ...flags)).toMatchObject({ code: 0, stdout: expect.stringContaining('queued') });
    await as(lead, 'post', '--to', ci.name, 'yes', '--reply-to', id);

    for (const text of ['', 'v1?', 'v2?']) await fails(ci.ask({ ...job, text }), 'ask.which-question');
    const advice = /cotal job ID --cancel.*new id/s;
    expect(await as(ci, 'ask', '--to', lead.name, '--id', id)).toMatchObject({
      code: 1,
      stdout: '',
      stderr: expect.stringMatching(advice),
    });
    await expect((await application(ci.name)).call('ask', job)).rejects.toThrow(advice);
    expect(await ci.job(job)).toEqual({ ...job, seq: expect.any(Number), state: 'unknown', why: 'reused-id' });
    for (const flags of [[], ['--to', lead.name]]) {
      const { code, stdout } = await as(ci, 'job', id, ...flags);
      expect([code, stdout]).toEqual([1, expect.stringContaining('unknown: its id was used for other content')]);
      expect(stdout).not.toContain('answered');
    }
    for (const _ of ['v2', 'v1']) expect(await as(ci, 'job', id, '--cancel')).toMatchObject({ code: 0 });
    await hasPending(lead, 0);
  });

  it('works if each job has ended in time, or is the same', async () => {
    const [ci, lead] = await team('ci', 'lead');
    const job = { to: lead.name, id };
    const again = (text: string) => postAgain(mesh, ci, `to.${lead.name}`, text);
    const stop = lead.serve(({ message }) => (textOf(message) === 'quiet' ? undefined : `did ${textOf(message)}`));
    expect(textOf(await ci.ask({ ...job, text: 'monday' }))).toBe('did monday');
    await again('quiet');
    await fails(ci.ask(job), 'ask.unanswered');
    await stop();
    for (const _ of [1, 2]) await again('friday');
    await lead.post({ to: ci.name, replyTo: id, text: 'did friday' });
    expect(textOf(await ci.ask(job))).toBe('did friday');
    expect(await ci.job(job)).toMatchObject({ state: 'answered' });
    expect(await as(ci, 'job', id)).toMatchObject({ code: 0 });
  });

  it('is settled on a channel only by an answer that the call accepts', async () => {
    const [ci, lead, intern] = await team('ci', 'lead', 'intern');
    const channel = `team.${ci.name}`;
    await fails(ci.ask({ channel, id, text: 'v1?' }, { ...now, from: lead.name }), 'ask.timeout');
    await intern.post({ channel, replyTo: id, text: 'fine by me' });
    await postAgain(mesh, ci, channel, 'v2?');
    await lead.post({ channel, replyTo: id, text: 'yes' });
    await fails(ci.ask({ channel, id }), 'ask.which-question');
    await fails(ci.ask({ channel, id }, { ...now, from: intern.name }), 'ask.timeout');
    await postAgain(mesh, ci, channel, 'v3?');
    await lead.post({ channel, replyTo: id, text: 'no' });
    expect(textOf(await ci.ask({ channel, id }))).toBe('no');
  });
});

describe('a typed reply that would answer nothing', () => {
  it('is refused if it is direct: a number without #, a mistyped id, or the wrong agent', async () => {
    const [ci, ann, bob] = await team('ci', 'ann', 'bob');
    const { seq } = await ci.post({ to: ann.name, id, text: 'may I?' });
    await untilHandedOff(ann, 1);
    const { call } = await application(ann.name, { confirm: 'explicit' });
    await call('inbox');
    for (const [to, typed, advice] of [
      [ci.name, `${seq}`, `'#${seq}'`],
      [ci.name, 'depoly', 'leave out --reply-to'],
      [bob.name, id, `between you and ${bob.name}`],
      [bob.name, `#${seq}`, `between you and ${bob.name}`],
    ]) {
      const refused = { code: 64, stderr: expect.stringContaining(advice) };
      expect(await as(ann, 'post', '--to', to, 'yes', '--reply-to', typed)).toMatchObject(refused);
      await expect(call('post', { to, text: 'yes', reply_to: typed })).rejects.toThrow(advice);
    }
    expect(await as(ann, 'post', `to.${bob.name}`, 'yes', '--reply-to', id)).toMatchObject({ code: 64 });
    expect(await as(ann, 'ask', '--to', ci.name, 'which?', '--reply-to', `${seq}`)).toMatchObject({ code: 64 });
    for (const agent of [ci, bob]) expect((await agent.history(`to.${agent.name}`)).items).toEqual([]);

    expect(await as(ann, 'post', `to.${ci.name}`, 'yes', '--reply-to', id)).toMatchObject({ code: 0 });
    expect(textOf(await ci.ask({ to: ann.name, id }))).toBe('yes');
  });

  it('is refused on a channel if the id is digits that no post has', async () => {
    const [ci, ann] = await team('ci', 'ann');
    const channel = `team.${ci.name}`;
    const { seq } = await ci.post({ channel, id: '0042', text: 'may I?' });
    const advice = `'#${seq}', in quotes`;
    const reply = (typed: string) => as(ann, 'post', channel, 'yes', '--reply-to', typed);
    expect(await reply(`${seq}`)).toMatchObject({ code: 64, stderr: expect.stringContaining(advice) });
    const { call } = await application(ann.name);
    await expect(call('post', { channel, text: 'yes', reply_to: `${seq}` })).rejects.toThrow(advice);
    expect(await reply('0042')).toMatchObject({ code: 0 });
  });

  it('is sent if its post has left the history, but is pending or was shown, and otherwise with a warning', async () => {
    const [ci, ann] = await team('ci', 'ann');
    const channel = `team.${ci.name}`;
    await joinDurably(ann, channel);
    await ci.post({ to: ann.name, id: 'shown', text: 'may I?' });
    await untilHandedOff(ann, 1);
    const { call } = await application(ann.name, { confirm: 'explicit' });
    await call('confirm', { receipts: [(await call('inbox')).posts[0].receipt] });
    for (const where of [{ to: ann.name }, { channel }]) {
      await ci.post({ ...where, id: '7', text: 'may I?' });
      await untilHandedOff(ann, 'to' in where ? 1 : 22);
      for (let n = 0; n < 20; n++) await ci.post({ ...where, text: 'more' });
    }
    expect((await ann.thread(`to.${ann.name}`, '7')).items).toEqual([]);
    expect(await as(ann, 'post', '--to', ci.name, 'yes', '--reply-to', '7')).toMatchObject({ code: 0 });
    expect(await as(ann, 'post', channel, 'yes', '--reply-to', '7')).toMatchObject({ code: 0 });
    expect(await as(ci, 'post', '--to', ann.name, 'and this', '--reply-to', '7')).toMatchObject({ code: 0 });
    expect(await as(ann, 'post', '--to', ci.name, 'yes', '--reply-to', 'shown')).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('may answer nothing'),
    });
    expect(await as(ann, 'post', '--to', ci.name, 'yes', '--reply-to', '8')).toMatchObject({ code: 64 });
    expect(await call('post', { to: ci.name, text: 'yes', reply_to: 'shown' })).toMatchObject({ duplicate: false });
  });
});

it('a timeout names the reply that was passed over for another open question', async () => {
  const [alice, carol, bob] = await team('alice', 'carol', 'bob');
  const channel = `team.${alice.name}`;
  for (const agent of [carol, alice]) await fails(agent.ask({ channel, id, text: 'may I?' }, now), 'ask.timeout');
  const { seq } = await bob.post({ channel, replyTo: id, text: 'yes' });
  const why = `the reply #${seq} of ${bob.principal} was passed over, because it names no asker, and ${carol.principal} has`;
  expect(await as(alice, 'ask', channel, '--id', id, '--wait', '0')).toMatchObject({
    code: 124,
    stderr: expect.stringContaining(why),
  });
});

it('a worker parks a reply to its agent’s answer, and a retry runs it', async () => {
  const [alice, bob] = await team('alice', 'bob');
  const [toAlice, toBob] = [{ to: alice.name }, { to: bob.name }];
  await bob.post({ ...toAlice, id: 'job', text: 'a job' });
  await bob.post({ ...toAlice, id: 'addition', replyTo: 'job', text: 'and this' });
  await alice.post({ ...toBob, id, text: 'deploy' });
  await bob.post({ ...toAlice, id: 'answer', replyTo: id, text: 'deployed' });
  // The worker confirms such a row of answers by the page, and the page must end before the reply that is parked.
  for (const replyTo of ['job', 'addition', 'unknown', 'job', 'job'])
    await alice.post({ ...toBob, replyTo, text: 'ok' });
  await as(alice, 'post', '--to', bob.name, 'and the docs', '--reply-to', 'answer');
  await alice.post({ ...toBob, replyTo: 'addition', text: 'ok' });
  await untilHandedOff(bob, 8);

  bob.serve(() => {});
  await hasParked(bob);
  await hasPending(bob, 0);
  const { items } = await bob.parked();
  expect([bob.runs, items.map(({ msg }) => textOf(msg))]).toEqual([['deploy'], ['and the docs']]);
  expect((await as(bob, 'parked')).stdout).toContain('replies to a reply of this agent');
  expect(await as(bob, 'parked', '--retry', 'all')).toMatchObject({ code: 0 });
  await until(() => bob.runs.includes('and the docs'), 'the retry does not run it');
});

it('the key that the manual advises tells apart two jobs with the same id', async () => {
  const [ci, bob] = await team('ci', 'bob');
  const [command] = /^cotal post team\.log .*/m.exec(readFileSync(join('docs', 'reference', 'ids.md'), 'utf8'));
  await ci.post({ to: bob.name, id: '1', text: 'monday' });
  await postAgain(mesh, ci, `to.${bob.name}`, 'tuesday');
  await hasPending(bob, 2);
  startWorker(bob.name, command.replace('--as bob', `--as ${bob.name}`));
  await hasPending(bob, 0);
  expect((await ci.history('team.log')).items).toHaveLength(2);
});

it('a direct reply whose post cannot be searched for is sent', async () => {
  const [ci, ann] = await team('ci', 'ann');
  await ws.run(['down', 'delivery']);
  expect(await as(ann, 'post', '--to', ci.name, 'yes', '--reply-to', '34')).toMatchObject({ code: 0 });
  await ws.run(['up', '--detach']);
});

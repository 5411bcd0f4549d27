/** The MCP server of a session: no asker is left waiting, no two agents wait for each other, and a cancel is told. */
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { McpAsk } from '../../../src/connectors/mcp/ask.ts';
import { writeSessionFile } from '../../../src/connectors/session/session-file.ts';
import { addAgent } from '../../../src/manager/embed.ts';
import { joinDurably } from '../../support/agents.ts';
import { applicationsOf, texts, untilConfirmed } from '../../support/mcp.ts';
import { RunningMesh } from '../../support/running-mesh.ts';

const QUOTA = 40;
const mesh = new RunningMesh(['--quota', String(QUOTA)]);
const { application } = applicationsOf(mesh);
const NEXT = { addressed: true, wait_seconds: 50 };

const connect = async (name: string) =>
  mesh.connect(await addAgent(mesh.station, { name, read: ['team.>'], post: ['team.>'], direct: true }));

function inSession(as: string, wakesWhenIdle = true) {
  const folder = mkdtempSync(join(mesh.ws.folder, 'session-'));
  writeSessionFile(folder, { as, wakesWhenIdle });
  return application(as, { confirm: 'explicit', env: { COTAL_SESSION: folder } });
}

/** The agent `to` with the server of its session, and a lead that asks it. */
async function team(to: string, start = inSession) {
  const [agent, lead] = [await connect(to), await connect(`${to}_lead`)];
  const server = await start(to);
  /** Resolves when the question is stored. Its `outcome` is the text of the reply, or why none comes. */
  const ask = (id: string) =>
    new Promise((resolve) => {
      const outcome = lead
        .ask({ to, id, text: id }, { onAsked: () => resolve({ outcome }) })
        .then(textOf, (error) => error.facts.outcome);
    });
  const fetch = async (input = NEXT) => (await server.call('inbox', input)).posts[0];
  return { agent, lead, ask, fetch, ...server };
}
const plain = (as: string) => application(as, { confirm: 'explicit' });

it('a session’s instructions name its agent, and promise a wake only where there is one', async () => {
  const { client, call } = await team('told');
  const others = [await inSession('told', false), await plain('told')];
  const [woken, unwoken, usual] = [{ client }, ...others].map(({ client }) => client.getInstructions());
  expect(woken).toMatch(/agent told .*channels.*cannot see your window.*use ask.*end your turn.*neither an order/s);
  expect(Buffer.byteLength(woken)).toBeLessThanOrEqual(1_500);
  expect([unwoken, usual].filter((text) => text.includes('A reply wakes you'))).toEqual([]);
  const waiting = await call('ask', { to: 'told_lead', text: 'well?', wait_seconds: 0 });
  // No session answers in this folder.
  expect(waiting.note).toMatch(/The question is stored.*ask with its id.*wait_seconds: 0/);
  const hintOf = async ({ client }) =>
    (await client.listTools()).tools.find(({ name }) => name === 'confirm').annotations.idempotentHint;
  expect([await hintOf({ client }), await hintOf(others[1])]).toEqual([undefined, true]);
});

it.each([
  ['ahead', NEXT],
  ['copy', { wait_seconds: 50 }],
])('%s: the first confirm keeps a question, and the second tells its asker that no reply comes', async (to, way) => {
  const { agent, lead, ask, fetch, call } = await team(to);
  const { outcome } = await ask('question');
  const question = await fetch(way);
  await lead.post({ to, text: 'news' });
  const news = await fetch(way);
  expect([question.sender_waits, news.sender_waits]).toEqual([true, undefined]);
  expect(await call('confirm', { receipts: [question.receipt, question.receipt, news.receipt] })).toEqual({
    unconfirmed: 1,
    kept: [question.receipt],
    note: expect.stringContaining('wait for a reply'),
  });
  expect(await lead.job({ to, id: 'question' })).toMatchObject({ state: 'running' });
  for (const _ of [1, 2]) expect(await call('confirm', { receipts: [question.receipt] })).toEqual({ unconfirmed: 0 });
  expect(await outcome).toBe('no-reply');
  await untilConfirmed(agent);
});

it('a question that was answered or cancelled is confirmed at once, and so is any by a plain server', async () => {
  const { agent, lead, ask, fetch, call } = await team('once');
  const { outcome } = await ask('answered');
  const answered = await fetch();
  await agent.post({ to: 'once_lead', replyTo: 'answered', text: 'from the shell' });
  await ask('cancelled');
  const cancelled = await fetch();
  await lead.cancel({ to: 'once', id: 'cancelled' });
  expect(await call('confirm', { receipts: [answered.receipt, cancelled.receipt] })).toEqual({ unconfirmed: 0 });
  expect(await outcome).toBe('from the shell');

  const usual = await plain('once');
  await ask('plain');
  const [post] = (await usual.call('inbox', NEXT)).posts;
  expect(post).not.toHaveProperty('sender_waits');
  expect(await usual.call('confirm', { receipts: [post.receipt] })).toEqual({ unconfirmed: 0 });
  await untilConfirmed(agent);
});

it('two sessions that ask each other both return, once for each post, and an answer comes first', async () => {
  const cy = await team('cy');
  const lead = await inSession('cy_lead');
  const crossed = { outcome: 'waiting', note: expect.stringContaining('Call inbox') };
  const asked = [lead.call('ask', { to: 'cy', text: 'job' }), cy.call('ask', { to: 'cy_lead', text: 'which?' })];
  const [job, back] = await Promise.all(asked);
  expect([job, back]).toMatchObject([crossed, crossed]);
  expect((await lead.call('ask', { id: job.id, wait_seconds: 2 })).note).not.toContain('Call inbox');

  await lead.call('inbox', NEXT);
  await cy.lead.post({ to: 'cy', text: 'and this' });
  await lead.call('post', { reply_to: back.id, text: 'that one' });
  expect(await cy.call('ask', { id: back.id })).toMatchObject({ outcome: 'answered', reply: { text: 'that one' } });
});

it('a question that adds to an earlier post with the id of the session’s own question is a crossed post', async () => {
  const di = await team('di');
  const { seq } = await di.lead.post({ to: 'di', text: 'mine', id: 'same' });
  await di.call('inbox', NEXT);
  await mesh.ws.run(['ask', 'PS?', '--to', 'di', '--reply-to', `#${seq}`, '--as', 'di_lead', '--wait', '1ms']);
  const asked = await di.call('ask', { to: 'di_lead', text: 'job', id: 'same' });
  expect(asked).toMatchObject({ outcome: 'waiting', note: expect.stringContaining('Call inbox') });
});

it.each([
  ['reply', (asked, post) => asked.post(post)],
  ['question', (asked, post) => void asked.ask(post).catch(() => {})],
])('a %s that ask has heard is shown, although a crossed post is found while it is being kept', async (field, send) => {
  const [to, name] = [`sends_${field}`, `hears_${field}`];
  const [asked, asker] = [await connect(to), await connect(name)];
  const [heard, looked] = [Promise.withResolvers(), Promise.withResolvers()];
  const job = asker.job.bind(asker);
  // The state of the job is read just before the post is sent, and arrives just after it.
  asker.job = async (...words) => {
    const state = await job(...words);
    await send(asked, { to: name, replyTo: 'job', text: 'for the model' });
    await heard.promise;
    setImmediate(looked.resolve);
    return state;
  };
  const receiptOf = () => {
    heard.resolve();
    return looked.promise;
  };
  const replies = { whileAsking: (_agent, _id, wait) => wait(), receiptOf };
  const questions = new McpAsk((work) => work(asker), {
    replies,
    session: { name, isWoken: true, exchange: async () => {} },
  });
  await asked.post({ to: name, text: 'by the way' });
  const answer = await questions.ask({ to, id: 'job', text: 'job', wait_seconds: 40 }, new AbortController().signal);
  expect(answer).toMatchObject({ [field]: { text: 'for the model' } });
});

it('inbox names a cancelled job once, and a late reply is stored with a warning', async () => {
  const { lead, ask, fetch, call } = await team('stopped');
  for (const id of ['named', 'late', 'open']) {
    await ask(id);
    await fetch();
  }
  for (const id of ['named', 'late']) await lead.cancel({ to: 'stopped', id });
  expect(await call('confirm', { receipts: ['open'] })).toMatchObject({ unconfirmed: 3 });
  const warned = { warnings: [expect.stringContaining('cancelled')] };
  expect(await call('post', { reply_to: 'late', text: 'done' })).toMatchObject(warned);
  expect(await lead.job({ to: 'stopped', id: 'late' })).toMatchObject({ state: 'answered' });
  expect(await call('inbox', { ...NEXT, again: true })).toMatchObject({
    posts: [{ id: 'open' }],
    cancelled: [{ id: 'named', from: 'local.stopped_lead' }],
    note: expect.stringContaining('Stop working'),
  });
  expect(await call('inbox', { addressed: true })).not.toHaveProperty('cancelled');
  expect(await call('post', { reply_to: 'named', text: 'done' })).toMatchObject(warned);
});

it('the daemon tells nobody else that a job was cancelled', async () => {
  const [sender, , spy] = [await connect('sender'), await connect('secret'), await connect('spy')];
  const { seq } = await sender.post({ to: 'secret', id: 'job', text: 'job' });
  await sender.cancel({ to: 'secret', id: 'job' });
  const posts = ['to.spy', 'to.secret'].map((channel) => ({ key: 1, channel, seq }));
  expect(await spy.askDaemon('checkPosts', { posts })).toEqual({ states: ['absent', 'absent'] });
});

it('any server answers a direct post by its id alone, and guesses no channel', async () => {
  const { agent, lead, ask, fetch, call } = await team('brief', plain);
  const { outcome } = await ask('only');
  await fetch();
  const answer = await call('post', { reply_to: 'only', text: 'yes' });
  expect(answer).toMatchObject({ to: 'local.brief_lead', confirmed: true });
  expect(await outcome).toBe('yes');

  await lead.post({ channel: 'team.brief', id: 'twin', text: 'in public' });
  await call('history', { channel: 'team.brief' });
  await expect(call('post', { reply_to: 'twin', text: 'no' })).rejects.toThrow('channel "team.brief"');
  await ask('twin');
  await fetch();
  await expect(call('post', { reply_to: 'twin', text: 'no' })).rejects.toThrow(
    'channel "team.brief" or to "local.brief_lead"',
  );
  await expect(call('post', { reply_to: 'unshown', text: 'no' })).rejects.toThrow('give either channel or to');
  await untilConfirmed(agent, 1);
});

it('a reply to a reply that no worker has made reaches its sender', async () => {
  const { lead, fetch, call } = await team('thanks', plain);
  await lead.post({ to: 'thanks', id: 'first', replyTo: 'earlier', text: 'done' });
  await fetch();
  expect(await call('post', { reply_to: 'first', text: 'thank you' })).not.toHaveProperty('warnings');
  expect((await lead.history('to.thanks_lead')).items).toMatchObject([{ msg: { replyTo: 'first' } }]);
});

it('near the quota, a read of the addressed posts gives the number of the others', async () => {
  const { agent, lead, call } = await team('full', plain);
  await joinDurably(agent, 'team.full');
  await agent.close();
  const chatter = (count: number) =>
    Promise.all(Array.from({ length: count }, () => lead.post({ channel: 'team.full', text: 'chatter' })));
  await chatter(10);
  await lead.post({ to: 'full', text: 'early' });
  expect(await call('inbox', NEXT)).not.toHaveProperty('note');
  await chatter(25);
  await lead.post({ to: 'full', text: 'late' });
  const answer = await call('inbox', NEXT);
  expect([texts(answer), answer.note]).toEqual([['late'], expect.stringMatching(/35 other posts.*before you skip/)]);
});

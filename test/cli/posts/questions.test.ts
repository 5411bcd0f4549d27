/** Many questions at once, and how each one ends. */

import { expect, it, onTestFinished, vi } from 'vitest';
import { type Agent, type AskOptions, isReply, type Surfaced, textOf } from '../../../src/client/client.ts';
import { McpAsk } from '../../../src/connectors/mcp/ask.ts';
import { REQUEST_MAX } from '../../../src/domain/wire/ops/limits.ts';
import { addAgent, retire } from '../../../src/manager/embed.ts';
import { untilFrozen } from '../../support/agents.ts';
import { applicationsOf } from '../../support/mcp.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

const HISTORY = 300;
const mesh = new RunningMesh(['--quota', '300', '--history', `${HISTORY}`]);
const { application } = applicationsOf(mesh);
const add = (name: string) => addAgent(mesh.station, { name, direct: true });
const all = (...names: string[]) => Promise.all(names.map(async (name) => mesh.connect(await add(name))));
const failure = (asking: Promise<unknown>) => asking.then(expect.fail, (error) => error);
const times = <T>(length: number, each: (n: number) => T) => Promise.all(Array.from({ length }, (_, n) => each(n)));
const pending = async (agent: Agent) => (await agent.peek()).items.map(({ msg }) => textOf(msg));

/** Handles every post beside the loop, until the agent is closed. */
function serve(agent: Agent, work: (post: Surfaced) => Promise<unknown>): void {
  void (async () => {
    for await (const post of agent.read({ follow: true })) {
      post.hold();
      work(post).then(post.confirm, () => {});
    }
  })();
}
async function next(agent: Agent, work: (post: Surfaced) => Promise<unknown>): Promise<Surfaced> {
  for await (const post of agent.read({ follow: true })) return work(post).then(() => post);
  return expect.fail('the read has ended');
}
const answer = (agent: Agent, text: string) =>
  next(agent, (post) => agent.reply(post.message, { text }).then(post.confirm));

/** Resolves once the question is stored. `end`: its reply's text, or its error. */
async function asked(agent: Agent, request, options: AskOptions = {}) {
  const stored = Promise.withResolvers();
  const end = agent
    .ask({ text: 'well?', ...request }, { ...options, onAsked: stored.resolve })
    .then(textOf, (error) => error);
  await Promise.race([stored.promise, end]);
  return { end };
}

it('200 questions at once with replies of 20 KB are all answered, and leave nothing pending and no alarm', async () => {
  const added = await add('ann');
  const [ann, ben] = [await mesh.connect(added), await mesh.connect(await add('ben'))];
  serve(ben, ({ message }) => ben.reply(message, { text: textOf(message).padEnd(20_000, '.') }));
  const alarms: unknown[] = [];
  const replies = await times(200, (n) =>
    ann.ask({ to: 'ben', text: `${n}` }, { onAway: (what) => alarms.push(what) }),
  );
  expect(replies.map((reply) => Number.parseInt(textOf(reply), 10))).toEqual([...replies.keys()]);
  await ann.close();
  expect([alarms, await pending(await mesh.connect(added))]).toEqual([[], []]);
});

it('a reply that ask takes inside a handler does not come to the read loop too', async () => {
  const [cy, di, ed] = await all('cy', 'di', 'ed');
  const read: string[] = [];
  serve(di, async ({ message }) => {
    if (read.push(textOf(message)) > 30) return;
    await di.reply(message, { text: textOf(await di.ask({ to: 'ed', text: textOf(message) })) });
  });
  serve(ed, ({ message }) => ed.reply(message, { text: `re ${textOf(message)}` }));
  expect((await times(20, (n) => cy.ask({ to: 'di', text: `${n}` }))).map(textOf)).toEqual(
    await times(20, (n) => `re ${n}`),
  );
  await cy.ask({ to: 'di', text: 'last' });
  expect(read.toSorted()).toEqual([...(await times(20, String)), 'last'].sort());
});

it('a reply behind more than a window of unread posts is confirmed', async () => {
  const [fay, gus] = await all('fay', 'gus');
  await times(260, () => gus.post({ to: 'fay', text: 'unread' }));
  await Promise.all([fay.ask({ to: 'gus', text: 'well?' }), answer(gus, 'yes')]);
  expect((await fay.pendingCount()).pending).toBe(260);
});

it('an id that fits into no request, or is no text, harms no other question or reply', async () => {
  const [abe, bea] = await all('abe', 'bea');
  const long = 'x'.repeat(REQUEST_MAX);
  serve(bea, ({ message }) => bea.reply(message, { text: 'yes', ...(textOf(message) === 'long' && { id: long }) }));
  for (const more of [{ text: 'long' }, { id: long }, {}]) await abe.ask({ to: 'bea', text: 'well?', ...more });
  expect(await pending(abe)).toEqual([]);
  const posts = await Promise.allSettled([5, 'q', long].map((replyTo) => bea.post({ to: 'abe', text: 'so', replyTo })));
  expect(posts.map(({ reason }) => reason?.code)).toEqual(['post.malformed', undefined, undefined]);
});

it('of two replies without an id, only the one that ask returns is confirmed', async () => {
  const [gil, han] = await all('gil', 'han');
  const { end } = await asked(gil, { to: 'han' });
  const { message } = await next(han, (post) => post.confirm());
  await han.reply(message, { text: 'first', id: '' });
  await han.reply(message, { text: 'second', id: '' });
  expect([await end, await pending(gil)]).toEqual(['first', ['second']]);
});

it('a question that was purged or missed at a quota is gone, and one that was confirmed first still gets its reply', async () => {
  const [hal, ida, kim] = await all('hal', 'ida', 'kim', 'jon');
  const slow = await asked(hal, { to: 'kim' });
  const { message } = await next(kim, (post) => post.confirm());
  await times(300, () => hal.post({ to: 'jon', text: 'unread' }));
  const [purged, missed] = [await asked(hal, { to: 'ida', id: 'q' }), await asked(hal, { to: 'jon' })];
  expect(await mesh.shell('cotal purge --channel to.ida --yes')).toMatchObject({ code: 0 });
  const gone = (why: RegExp) => ({
    facts: { outcome: 'gone' },
    message: expect.stringMatching(why),
    help: expect.stringContaining('ask with another id'),
  });
  expect([await purged.end, await missed.end]).toMatchObject([gone(/purge/), gone(/quota/)]);
  expect(await failure(hal.ask({ to: 'ida', text: 'well?', id: 'q' }))).toMatchObject(gone(/purge/));
  expect(await pending(ida)).toEqual([]);
  await kim.reply(message, { text: 'at last' });
  expect(await slow.end).toBe('at last');
});

it('the same id waits while its parked question is pending again', async () => {
  const [lee, max] = await all('lee', 'max');
  const question = { to: 'max', text: 'well?', id: 'q' };
  const [parked] = await Promise.all([
    failure(lee.ask(question)),
    next(max, (post) => post.park('no', { exitCode: 3 })),
  ]);
  for (const error of [parked, await failure(lee.ask(question))]) {
    expect(error.facts).toMatchObject({ outcome: 'parked', exitCode: 3 });
  }
  await max.retryParked((await max.parked()).items[0].key);
  await expect(lee.ask(question, { waitMs: 0 })).rejects.toMatchObject({ code: 'ask.timeout' });
  const again = await asked(lee, question);
  await answer(max, 'yes');
  expect([await again.end, await pending(lee)]).toEqual(['yes', []]);
});

it('a reply that has left the history is returned while it is pending', async () => {
  const [ned, oli] = await all('ned', 'oli');
  const question = { to: 'oli', text: 'well?', id: 'q' };
  await expect(ned.ask(question, { waitMs: 0 })).rejects.toMatchObject({ code: 'ask.timeout' });
  await answer(oli, 'yes'.padEnd(5_000));
  await times(HISTORY, () => oli.post({ to: 'ned', text: 'later' }));
  expect((await ned.thread('to.ned', 'q')).items).toEqual([]);
  expect(textOf(await ned.ask(question, { waitMs: 0 })).trim()).toBe('yes');
  expect(await pending(ned)).not.toContainEqual(expect.stringContaining('yes'));
});

it('the id alone waits for a question that has left the history while it is pending', async () => {
  const [ivy, joe] = await all('ivy', 'joe');
  await joe.post({ to: 'ivy', text: 'well?', id: 'q' });
  await times(HISTORY, () => joe.post({ to: 'ivy', text: 'later' }));
  expect((await joe.thread('to.ivy', 'q')).items).toEqual([]);
  const again = await asked(joe, { to: 'ivy', text: '', id: 'q' });
  await answer(ivy, 'yes');
  expect(await again.end).toBe('yes');
});

it('a question in return is no answer: the asker is told of it, and it stays pending', async () => {
  const [pat] = await all('pat', 'quin');
  const back = 'cotal ask --to "$COTAL_FROM" --reply-to "$COTAL_ID" --id back "which one?" --as quin';
  const worked = mesh.shell(`cotal work --as quin --reply --limit 1 -- sh -c '${back}'`);
  const asking = mesh.ws.start(['ask', '--to', 'quin', 'open the file', '--as', 'pat']);
  await mesh.ws.said(asking, 'local.quin asks back, as back');
  expect(textOf((await answer(pat, 'the first')).message)).toBe('which one?');
  expect([(await asking.ended).code, asking.stdout().trim(), (await worked).code]).toEqual([0, 'the first', 0]);
});

it('a later wait is told of a question in return only while that is pending', async () => {
  const [cal, dot] = await all('cal', 'dot');
  const told: string[] = [];
  const onQuestion = (question) => told.push(textOf(question));
  const wait = () => failure(cal.ask({ to: 'dot', text: 'well?', id: 'q' }, { waitMs: 0, onQuestion }));
  await wait();
  await failure(dot.ask({ to: 'cal', text: 'why?', replyTo: 'q' }, { waitMs: 0 }));
  await wait();
  await answer(cal, 'because');
  await until(async () => (await pending(cal)).length === 0, 'it is not confirmed');
  await wait();
  expect(told).toEqual(['why?']);
});

it('no way to reply reaches a new agent that has the name of the asker', async () => {
  const [old, ray] = await all('sam', 'ray');
  for (const id of ['read', 'parked', 'pending']) await old.post({ to: 'ray', text: 'well?', id });
  await next(ray, (post) => post.confirm());
  await next(ray, (post) => post.park('later'));
  await old.close();
  await retire(mesh.station.ports, { principal: old.principal });
  const [sam] = await all('sam');
  for (const replyTo of ['read', 'parked', 'pending']) {
    const late = { text: 'late', replyTo };
    for (const where of [{ to: 'sam' }, { channel: 'to.sam' }, { channel: 'to.ray' }]) {
      await expect(ray.post({ ...where, ...late })).rejects.toMatchObject({ code: 'direct.unknown' });
    }
    await expect(ray.ask({ to: 'sam', ...late })).rejects.toMatchObject({ code: 'direct.unknown' });
  }
  await sam.post({ to: 'ray', text: 'and me?', id: 'read' });
  await ray.post({ to: 'sam', text: 'yes', replyTo: 'read' });
  expect(textOf((await next(sam, (post) => post.confirm())).message)).toBe('yes');
});

it('MCP says that a text with a used id was not sent, waits again by the id alone, and shows a question in return', async () => {
  const [tom] = await all('tom', 'uma');
  const { call } = await application('uma');
  const { id } = await call('ask', { to: 'tom', text: 'may I read it?', wait_seconds: 0 });
  await tom.ask({ to: 'uma', text: 'why?', replyTo: id }, { waitMs: 0 }).catch(() => {});
  expect(await call('ask', { id })).toMatchObject({ outcome: 'waiting', question: { text: 'why?' } });
  expect((await tom.thread('to.uma', id)).items.map(({ msg }) => isReply(msg))).toEqual([false]);
  expect(await call('ask', { id, wait_seconds: 0 })).not.toHaveProperty('question');
  await answer(tom, 'yes');
  expect(await call('ask', { id })).toEqual({
    id,
    outcome: 'answered',
    reply: expect.objectContaining({ text: 'yes' }),
  });
  const later = await application('uma');
  await expect(later.call('ask', { id })).rejects.toThrow('Give "to" or "channel" with the id');
  await expect(later.call('ask', { to: 'tom', text: 'may I delete it?', id })).rejects.toThrow('with other content');
  expect(await later.call('ask', { to: 'tom', id })).not.toHaveProperty('note');
});

it('MCP answers with the id at its deadline while the daemon hangs, and that id then gets the reply', async () => {
  const [vic, wes] = await all('vic', 'wes');
  const pid = mesh.ws.recorded('delivery') ?? expect.fail('no daemon is recorded');
  const [callMs, { signal }] = [200, new AbortController()];
  const questions = new McpAsk((work) => work(vic), { callMs });
  onTestFinished(() => void process.kill(pid, 'SIGCONT'));
  process.kill(pid, 'SIGSTOP');
  await untilFrozen(pid);
  const first = await questions.ask({ to: 'wes', text: 'well?', wait_seconds: 40 }, signal);
  process.kill(pid, 'SIGCONT');
  expect(first).toMatchObject({ outcome: 'waiting', note: expect.stringContaining('may not have been sent') });
  serve(wes, ({ message }) => wes.reply(message, { text: 'yes' }));
  await until(
    async () => (await questions.ask({ id: first.id, wait_seconds: 40 }, signal)).reply?.text === 'yes',
    'no reply',
  );
});

it('MCP refuses a text with a used id also when only the wait by that id finds it out', async () => {
  const [eli, flo] = await all('eli', 'flo');
  await Promise.all([eli.ask({ to: 'flo', text: 'may I read it?', id: 'q' }), answer(flo, 'yes')]);
  const withAgent = vi.fn((work) => work(eli)).mockRejectedValueOnce(new Error('the mesh is away'));
  const [questions, { signal }] = [new McpAsk(withAgent), new AbortController()];
  await failure(questions.ask({ to: 'flo', text: 'may I delete it?', id: 'q', wait_seconds: 40 }, signal));
  await expect(questions.ask({ id: 'q', wait_seconds: 40 }, signal)).rejects.toMatchObject({ code: 'ask.used-id' });
  expect(await questions.ask({ id: 'q', wait_seconds: 40 }, signal)).not.toHaveProperty('note');
});

it('many runs at once learn which of their posts are still pending', async () => {
  const added = await add('yan');
  const [xia, yan, other] = await Promise.all([await add('xia'), added, added].map((each) => mesh.connect(each)));
  await times(40, (n) => xia.post({ to: 'yan', text: `${n}` }));
  const posts: Surfaced[] = [];
  for await (const post of yan.read({ follow: true, limit: 40 })) posts.push(post);
  const done = await next(other, (post) => post.confirm());
  await until(async () => (await yan.pendingCount()).pending === 39, 'it is not confirmed');
  const kept = await Promise.all(posts.map((post) => post.isPending()));
  expect(kept).toEqual(posts.map(({ seq }) => seq !== done.seq));
});

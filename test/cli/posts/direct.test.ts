/** Direct posts through the library, the commands and MCP. */
import { expect, it } from 'vitest';
import { type Agent, type Surfaced, textOf } from '../../../src/client/client.ts';
import { replyTarget } from '../../../src/connectors/replies/reply-target.ts';
import { directChannel } from '../../../src/domain/client/direct.ts';
import { addAgent, grantAgent, listAgents, retire, rotateAgent } from '../../../src/manager/embed.ts';
import { joinDurably, untilHandedOff } from '../../support/agents.ts';
import { applicationsOf, untilConfirmed } from '../../support/mcp.ts';
import { MemoryJournal } from '../../support/memory/journal.ts';
import { withStreams } from '../../support/outrun.ts';
import { RunningMesh } from '../../support/running-mesh.ts';

const mesh = new RunningMesh();
const { application } = applicationsOf(mesh);
const direct = async (name: string, more = {}) =>
  mesh.connect(await addAgent(mesh.station, { name, direct: true, ...more }));
const all = (...names: string[]) => Promise.all(names.map((name) => direct(name)));
const texts = ({ items }) => items.map(({ msg }) => textOf(msg));
const addsTo = (seq) => expect.stringContaining(`this post adds to #${seq}, and answers no question`);
const failure = (asking: Promise<unknown>) => asking.then(expect.fail, (error) => error);

async function handle(agent: Agent, work: (post: Surfaced) => Promise<unknown>): Promise<Surfaced> {
  for await (const post of agent.read({ follow: true })) {
    await work(post);
    return post;
  }
  return expect.fail('the read has ended');
}
const answer = (agent: Agent, text: string) =>
  handle(agent, (post) => agent.reply(post.message, { text }).then(post.confirm));
const next = async (agent: Agent) => (await handle(agent, (post) => post.confirm())).message;

it('a direct question is answered by its recipient alone, and nobody reads the channel of another', async () => {
  const [ann, ben, cat] = await all('ann', 'Ben', 'cat');
  const question = { to: '@ben', text: 'well?', id: 'q', contextId: 'talk' };
  await expect(ann.ask(question, { waitMs: 0 })).rejects.toMatchObject({ code: 'ask.timeout' });
  await cat.post({ to: 'ann', text: 'not asked', replyTo: 'q' });
  await answer(ben, 'yes');
  expect(await ann.ask(question)).toMatchObject({ channel: 'to.ann', contextId: 'talk', parts: [{ text: 'yes' }] });
  await cat.post({ to: 'local.ben', text: 'same id', id: 'q' });
  expect(texts(await ben.history('to.ben'))).toEqual(['well?', 'same id']);
  expect(texts(await ann.thread('to.ben', 'q'))).toEqual(['well?']);
  expect(texts(await ben.thread('to.ann', 'q'))).toEqual(['yes']);
  expect(texts(await ann.history('to.ben'))).toEqual(['well?']);
  await expect(ann.join('to.ben')).rejects.toMatchObject({ code: 'join.refused' });
  await expect(ann.thread('team.plan', 'q')).rejects.toThrow('may not read');
});

it('ask confirms its reply or outcome, and leaves every other post as it is', async () => {
  const [cy, di] = await all('cy', 'di');
  await di.post({ to: 'cy', text: 'a job' });
  const parked = failure(cy.ask({ to: 'di', text: 'well?' }));
  await handle(di, (post) => post.park('no'));
  await parked;
  const stop = new AbortController();
  const options = { signal: stop.signal, onQuestion: () => stop.abort() };
  const asked = Promise.all(['a', 'b'].map((text) => cy.ask({ to: 'di', text })));
  const askedBack = failure(cy.ask({ to: 'di', text: 'c' }, options));
  for (const text of ['x', 'y']) await answer(di, text);
  await handle(di, ({ message }) =>
    di.ask({ to: 'cy', text: 'why?', replyTo: message.id }, { waitMs: 0 }).catch(() => {}),
  );
  await Promise.all([asked, askedBack]);
  await di.post({ to: 'cy', text: 'last' });
  const left = [];
  for await (const { message, attempt } of cy.read({ follow: true, limit: 3 })) left.push([textOf(message), attempt]);
  expect(left).toEqual([
    ['a job', 1],
    ['why?', 1],
    ['last', 1],
  ]);
});

it('a program that knows only channels sends and answers direct posts', async () => {
  const [dan, eve, fay] = await all('dan', 'eve', 'fay');
  await dan.post({ channel: 'to.eve', text: 'well?', id: 'q' });
  const { channel, id } = await next(eve);
  await eve.post({ channel, text: 'yes', replyTo: id });
  expect(textOf(await next(dan))).toBe('yes');
  await fay.post({ to: 'eve', text: 'and me?', id });
  await expect(eve.post({ channel, text: 'no', replyTo: id })).rejects.toMatchObject({ code: 'direct.whom' });
  await eve.post({ channel, text: 'no', replyTo: id, mentions: ['fay'] });
  expect(textOf(await next(fay))).toBe('no');
});

it('the asker learns that its question was parked or has no reply, without the reason, and a retry still answers', async () => {
  const [gus, hal] = await all('gus', 'hal');
  const question = { to: 'hal', text: 'well?', id: 'q' };
  const parked = failure(gus.ask(question, { keepPending: true }));
  await handle(hal, (post) => post.park('secret reason', { exitCode: 3, stderr: 'secret output' }));
  expect(await parked).toMatchObject({ code: 'ask.unanswered', facts: { outcome: 'parked', exitCode: 3 } });
  const told = await handle(gus, (post) => post.park('an outcome has no outcome'));
  expect(JSON.stringify(told.message)).not.toContain('secret');
  await hal.retryParked((await hal.parked()).items[0].key);
  await hal.noReply(await answer(hal, 'at last'));
  expect(textOf(await gus.ask(question))).toBe('at last');

  const silent = failure(gus.ask({ to: 'hal', text: 'and now?' }));
  await handle(hal, (post) => hal.noReply(post).then(post.confirm));
  expect(await silent).toMatchObject({ facts: { outcome: 'no-reply' } });
  expect([(await gus.history('to.gus')).items.length, (await hal.history('to.hal')).items.length]).toEqual([3, 2]);
});

it('a post whose ids leave no room for a notice is still parked, and one that is gone gets no notice', async () => {
  const [abe, bea] = await all('abe', 'bea');
  const fits = (length: number) => abe.post({ to: 'bea', text: 'x', contextId: 'c'.repeat(length) }).catch(() => {});
  for (let length = abe.maxPayload - 200; !(await fits(length));) length -= 50;
  await handle(bea, async (post) => expect(await post.park('too long')).toBe(true));
  await abe.post({ to: 'bea', text: 'purged' });
  await handle(bea, async (post) => {
    expect(await mesh.shell('cotal purge --channel to.bea --yes')).toMatchObject({ code: 0 });
    expect(await post.park('too late')).toBe(false);
  });
  expect(texts(await abe.history('to.abe'))).toEqual([]);
});

it('a new agent of the same name gets nothing of the old one, not even a late reply', async () => {
  const [old, jon] = await all('ivy', 'jon');
  await old.post({ to: 'jon', text: 'old question', id: 'q' });
  const asked = Promise.withResolvers();
  const waiting = failure(jon.ask({ to: 'ivy', text: 'for the old one', id: 'p' }, { onAsked: asked.resolve }));
  await asked.promise;
  await old.close();
  await retire(mesh.station.ports, { principal: 'local.ivy' });
  const ivy = await direct('ivy');
  expect(await waiting).toMatchObject({ facts: { outcome: 'gone' } });
  await handle(jon, async (post) => {
    await expect(jon.reply(post.message, { text: 'late' })).rejects.toMatchObject({ code: 'direct.unknown' });
    expect(await post.park('its asker is gone')).toBe(true);
  });
  await jon.post({ to: 'ivy', text: 'new' });
  expect(textOf(await next(ivy))).toBe('new');
  const seen = [await ivy.history('to.ivy'), await ivy.thread('to.ivy', 'p'), await ivy.thread('to.jon', 'q')];
  expect(seen.map(texts)).toEqual([['new'], [], []]);
});

it('a worker does not reply to a new agent that got its asker’s name during the run', async () => {
  const [old, clerk] = await all('tenant', 'clerk');
  await old.post({ to: 'clerk', text: 'old question' });
  await old.close();
  const [started, result, outcome] = [Promise.withResolvers(), Promise.withResolvers(), Promise.withResolvers()];
  const handler = () => {
    started.resolve();
    return result.promise;
  };
  void clerk.work(handler, { onOutcome: outcome.resolve });
  await started.promise;
  await retire(mesh.station.ports, { principal: 'local.tenant' });
  const tenant = await direct('tenant');
  result.resolve('late');
  expect(await outcome.promise).toMatchObject({ reason: 'done, but not answered: its asker is gone' });
  await clerk.post({ to: 'tenant', text: 'new' });
  expect(textOf(await next(tenant))).toBe('new');
});

it('grants and a new key keep direct posts, until they are taken away', async () => {
  const [kim, principal] = [await direct('kim'), 'local.lee'];
  const added = await mesh.add('lee');
  const running = await mesh.connect(added);
  await expect(running.post({ to: 'kim', text: 'x' })).rejects.toThrow('local.lee may not use direct posts');
  await expect(kim.post({ to: 'lee', text: 'x' })).rejects.toThrow('cannot post to lee: no agent of this name');
  await grantAgent(mesh.station, { principal, direct: true });
  await running.post({ to: 'kim', text: 'at once' });
  await running.close();
  await kim.post({ to: 'lee', text: 'kept' });
  await grantAgent(mesh.station, { principal, read: [], post: ['news'] });
  expect(await rotateAgent(mesh.station, { principal, post: [] })).toMatchObject({ read: ['to.lee'], post: ['to.*'] });
  const lee = await mesh.connect(added);
  expect(textOf((await answer(lee, 'thanks')).message)).toBe('kept');
  await lee.leave('to.lee');
  await expect(kim.post({ to: 'lee', text: 'x' })).rejects.toThrow('it has left to.lee');
  await grantAgent(mesh.station, { principal, direct: true });
  await kim.post({ to: 'lee', text: 'again' });
  expect(textOf(await next(lee))).toBe('again');
  await lee.close();
  expect(await grantAgent(mesh.station, { principal, direct: false })).toMatchObject({ read: [], post: [] });
  await expect(kim.post({ to: 'lee', text: 'x' })).rejects.toMatchObject({ code: 'direct.unknown' });
});

it('a name that an agent of another owner has taken is refused, and nothing is changed', async () => {
  const [ned] = [await direct('ned'), await direct('Max', { owner: 'acme' })];
  await expect(direct('max')).rejects.toThrow('local.max cannot take direct posts: to.max is the channel of acme.Max');
  const { principal } = await mesh.add('max');
  await expect(grantAgent(mesh.station, { principal, direct: true })).rejects.toMatchObject({ code: 'direct.taken' });
  expect((await listAgents(mesh.station)).find((each) => each.principal === principal)?.read).toEqual(['team.>']);
  await expect(ned.post({ to: principal, text: 'x' })).rejects.toThrow('to.max is the channel of acme.Max');
  await expect(ned.post({ to: 'ned', text: 'x' })).rejects.toThrow('it is the sender');
  expect((await ned.post({ to: 'max', text: 'x' })).direct).toEqual({ channel: 'to.max', to: 'acme.Max' });
});

it('an agent that gets the name of a retired one, by a grant, reads none of its direct posts', async () => {
  const [sender, first] = [await direct('abner'), await direct('boaz', { owner: 'one' })];
  const { principal } = await addAgent(mesh.station, { name: 'boaz', owner: 'two' });
  await sender.post({ to: 'boaz', text: 'for the first', id: 'q' });
  await retire(mesh.station.ports, { principal: first.principal });
  const second = await mesh.connect(await grantAgent(mesh.station, { principal, direct: true }));
  await sender.post({ to: 'boaz', text: 'for the second', id: 'r' });
  await grantAgent(mesh.station, { principal, direct: true, read: ['team.>'] });
  expect(texts(await second.history('to.boaz'))).toEqual(['for the second']);
  expect(texts(await second.thread('to.boaz', 'q'))).toEqual([]);
  expect(textOf(await next(second))).toBe('for the second');
  await grantAgent(mesh.station, { principal, direct: true, read: ['>'] });
  for (const pattern of ['>', 'to.*', '*.boaz']) {
    expect(texts(await second.history(pattern, { from: 'abner' }))).toEqual(['for the second']);
  }
  await retire(mesh.station.ports, { principal });
});

it('an agent that gets its name back while no daemon runs gets no post that was for another', async () => {
  const [sender, { principal: first }] = [await direct('ida'), await direct('jude', { owner: 'one' })];
  const { principal: second } = await addAgent(mesh.station, { name: 'jude', owner: 'two' });
  const ports = { ...mesh.station.ports, numbers: { ...mesh.station.ports.numbers, commandWaitMs: 1 } };
  const grant = (principal: string, direct: boolean) => grantAgent({ ...mesh.station, ports }, { principal, direct });
  await mesh.ws.run(['down', 'delivery']);
  await grant(first, false);
  await grant(second, true);
  await sender.post({ to: 'jude', text: 'for the second' });
  await grant(second, false);
  const issued = await grant(first, true);
  await sender.post({ to: 'jude', text: 'for the first' });
  await mesh.ws.run(['up', '--detach']);
  expect(textOf(await next(await mesh.connect(issued)))).toBe('for the first');
});

it('an agent that has read its channel by a wide grant keeps those posts when it gets --direct', async () => {
  const sender = await direct('kai');
  const issued = await addAgent(mesh.station, { name: 'lev', read: ['*.lev'] });
  const lev = await mesh.connect(issued);
  await joinDurably(lev, 'to.lev');
  await sender.post({ channel: 'to.lev', text: 'before' });
  await grantAgent(mesh.station, { principal: issued.principal, direct: true });
  await sender.post({ to: 'lev', text: 'after' });
  expect(texts(await lev.history('to.lev'))).toEqual(['before', 'after']);
  expect(textOf(await next(lev))).toBe('before');
});

it('a mailbox that was made by hand below "to" stays an ordinary channel', async () => {
  const sender = await direct('oli');
  await sender.post({ channel: 'to.pat', text: 'before', id: 'p' });
  const pat = await mesh.connect(await addAgent(mesh.station, { name: 'pat', read: ['to.pat'], post: ['to.*'] }));
  await joinDurably(pat, 'to.pat');
  await sender.post({ channel: 'to.pat', text: 'well?' });
  expect((await answer(pat, 'here')).message.direct).toBeUndefined();
  expect(texts(await pat.history('to.pat'))).toEqual(['before', 'well?', 'here']);
  await expect(pat.thread('to.oli', 'p')).rejects.toThrow('may not read');
  await pat.close();
  expect((await grantAgent(mesh.station, { principal: 'local.pat', post: [] })).post).toEqual([]);
});

it('MCP asks a channel that it has not joined, and answers a direct post to its sender', async () => {
  const [quin, ray] = [await direct('quin', { read: ['team.>'], post: ['team.>'] }), await direct('ray')];
  const [sam, tom] = [await mesh.member('sam', 'team.mcp'), await mesh.member('tom', 'team.mcp')];
  const { call } = await application('quin', { confirm: 'explicit', env: { COTAL_HOPS: '2', COTAL_MAX_HOPS: '2' } });
  const question = { channel: 'team.mcp', to: '', text: 'well?', from: 'tom' };
  const { id, outcome } = await call('ask', { ...question, wait_seconds: 0 });
  expect(outcome).toBe('waiting');
  await answer(sam, 'first');
  await answer(tom, 'second');
  expect(await call('ask', { ...question, id })).toMatchObject({ reply: { from: 'local.tom', text: 'second' } });

  const reply = ray.ask({ to: 'quin', text: 'and you?' });
  const [post] = (await call('inbox', { wait_seconds: 50 })).posts;
  expect(post).toMatchObject({ direct: true, text: 'and you?' });
  expect(await call('post', { channel: post.channel, reply_to: post.id, text: 'fine' })).toMatchObject({
    confirmed: true,
  });
  expect(textOf(await reply)).toBe('fine');
  await untilConfirmed(quin);
  const parked = call('ask', { to: 'ray', text: 'more?' });
  await handle(ray, (each) => each.park('no'));
  expect(await parked).toMatchObject({ outcome: 'parked' });
  await expect(call('post', { to: 'nobody', text: 'x' })).rejects.toThrow(/cannot post to nobody.*ask your user/s);
  await expect(
    call('post', { to: 'ray', text: 'x', reply_to: (await quin.post({ to: 'ray', text: 'x' })).id }),
  ).rejects.toThrow(/hop 3.*do not reply/s);
  await expect(call('post', { text: 'x' })).rejects.toThrow('either channel or to');
});

it('a worker runs an addition to a job, but no answer, and the command and MCP refuse a reply to its output or notice', async () => {
  const [mina, nils] = await all('mina', 'nils');
  const { call } = await application('mina');
  const command = (text: string, ...flags) => mesh.ws.run(['post', text, '--to', 'nils', '--as', 'mina', ...flags]);
  for (const id of ['j1', 'both', 'bad']) await mina.post({ to: 'nils', text: id, id });
  for (const id of ['theirs', 'both']) await nils.post({ to: 'mina', text: id, id });
  expect(await command('command', '--reply-to', 'j1', '--id', 'a1')).toMatchObject({ code: 0, stderr: '' });
  expect(await call('post', { to: 'nils', text: 'MCP', reply_to: 'a1' })).not.toHaveProperty('warnings');
  for (const replyTo of ['theirs', 'both']) await mina.post({ to: 'nils', text: 'an answer', replyTo });
  await mina.post({ to: 'nils', text: 'library', replyTo: 'j1' });
  const runs = [];
  const handler = ({ message }) => {
    runs.push(textOf(message));
    return message.id === 'bad' ? 7 : `did ${textOf(message)}`;
  };
  await nils.work(handler, { limit: 8 });
  expect(runs).toEqual(['j1', 'both', 'bad', 'command', 'MCP', 'library']);

  const { items } = await mina.history('to.mina');
  const [output, notice] = ['a1', 'bad'].map((id) => items.find(({ msg }) => msg.replyTo === id));
  expect([textOf(output.msg), notice.msg.direct.outcome]).toEqual(['did command', 'parked']);
  const advice = /would not run a reply.*Nothing was sent.*ask.*context id/s;
  for (const post of [output.msg.id, `#${output.seq}`, notice.msg.id]) {
    expect(await command('docs', '--reply-to', post)).toMatchObject({
      code: 64,
      stderr: expect.stringMatching(advice),
    });
    await expect(call('post', { to: 'nils', text: 'docs', reply_to: post })).rejects.toThrow(advice);
  }
  expect(texts(await nils.history('to.nils'))).not.toContain('docs');
});

it('the number of one’s own direct post links a reply or a question to it, in the commands and in MCP', async () => {
  const [alba, bert] = await all('alba', 'bert');
  const { call } = await application('alba');
  const { id, seq } = await alba.post({ to: 'bert', text: 'check it' });
  const flags = ['--to', '@Bert', '--reply-to', `#${seq}`, '--as', 'alba'];
  const posted = await mesh.ws.run(['post', 'command', ...flags, '--json']);
  expect(posted).toMatchObject({ code: 0, stderr: addsTo(seq) });
  expect(JSON.parse(posted.stdout).warnings).toEqual([addsTo(seq)]);
  const { warnings } = await call('post', { to: 'local.bert', text: 'MCP', reply_to: seq });
  expect(warnings).toEqual([addsTo(seq)]);

  const worked = bert.work(({ message }) => `did ${textOf(message)}`, { limit: 4 });
  const asked = await mesh.ws.run(['ask', 'question', ...flags]);
  await worked;
  expect(asked).toMatchObject({ code: 0, stdout: 'did question\n', stderr: addsTo(seq) });
  expect(texts(await bert.thread('to.bert', id))).toEqual(['check it', 'command', 'MCP', 'question']);
  expect(texts(await alba.history('to.alba'))).toEqual(['did check it', 'did command', 'did MCP', 'did question']);
});

it('a number on the recipient’s channel yields to an id, and reveals no post of another', async () => {
  const [cleo, dov, edna] = await all('cleo', 'dov', 'edna');
  const auditor = await direct('auditor', { read: ['to.dov'] });
  const target = (seq: number, agent = cleo) =>
    replyTarget(agent, directChannel(agent.principal), `#${seq}`, { to: 'dov' });

  const secret = await edna.post({ to: 'dov', text: 'private' });
  for (const seq of [secret.seq, 1_000_000]) {
    await expect(target(seq)).rejects.toThrow(
      `cannot reply to #${seq}: the history has no such direct post between you and dov`,
    );
  }
  await expect(target(secret.seq, auditor)).rejects.toThrow('no such direct post between you and dov');

  for (const [sender, to] of [
    [cleo, 'dov'],
    [dov, 'cleo'],
  ]) {
    const { seq } = await cleo.post({ to: 'dov', text: 'has the number' });
    await sender.post({ to, text: 'has the id', id: `#${seq}` });
    expect(await target(seq)).toMatchObject({ replyTo: `#${seq}`, warnings: [] });
  }

  // A question stays pending when it leaves the history, as after `--retain`.
  const { seq } = await cleo.post({ to: 'dov', text: 'has the number' });
  await dov.post({ to: 'cleo', text: 'has the id', id: `#${seq}` });
  const other = await cleo.post({ to: 'dov', text: 'has another number' });
  await edna.post({ to: 'cleo', text: 'of a third agent', id: `#${other.seq}` });
  await untilHandedOff(cleo, 3);
  const filter = 'cotal.main.chat.*.*.to.cleo';
  await withStreams(mesh.ws, mesh.url, (streams) => streams.purge('CHAT_main', { filter }));
  expect(texts(await cleo.history('to.cleo'))).toEqual([]);
  expect(await target(seq)).toMatchObject({ replyTo: `#${seq}`, author: dov.principal, warnings: [] });
  expect(await target(other.seq)).toMatchObject({ replyTo: other.id, addendum: true, warnings: [addsTo(other.seq)] });
});

it('an addendum answers no question of its recipient that has the same id, whether asked before or after it', async () => {
  const [ines, joel] = await all('ines', 'joel');
  const { call } = await application('ines');
  const followUp = {
    command: (seq) => mesh.ws.run(['post', 'PS', '--to', 'joel', '--reply-to', `#${seq}`, '--as', 'ines']),
    MCP: (seq) => call('post', { to: 'joel', text: 'PS', reply_to: seq }),
  };
  const askedBack = [];
  const answerTo = async (id: string) => {
    const onQuestion = (question) => askedBack.push(question);
    const [answer] = await Promise.all([
      joel.ask({ to: 'ines', text: 'job', id }, { onQuestion }),
      ines.work(() => 'the answer', { limit: 1 }),
    ]);
    return textOf(answer);
  };
  for (const [way, send] of Object.entries(followUp)) {
    const [before, after] = [`${way}-before`, `${way}-after`];
    await joel.post({ to: 'ines', text: 'job', id: before });
    for (const id of [before, after]) await send((await ines.post({ to: 'joel', text: 'mine', id })).seq);
    expect(texts(await joel.thread('to.joel', after))).toEqual(['mine', 'PS']);
    expect((await joel.job({ to: 'ines', id: before })).state).toBe('queued');
    expect([await answerTo(before), await answerTo(after)]).toEqual(['the answer', 'the answer']);
  }
  expect(askedBack).toEqual([]);

  await joel.post({ to: 'ines', text: 'job', id: 'silent' });
  const mine = await ines.post({ to: 'joel', text: 'mine', id: 'silent' });
  await call('inbox', {});
  expect((await followUp.MCP(mine.seq)).warnings).toEqual([addsTo(mine.seq)]);
  await mesh.ws.run(['ask', 'PS?', '--to', 'joel', '--reply-to', `#${mine.seq}`, '--as', 'ines', '--wait', '1ms']);
  const [, ...addenda] = (await joel.thread('to.joel', 'silent')).items;
  expect(addenda.map(({ msg }) => msg.direct.addendum)).toEqual([true, true]);
  const [question] = (await ines.thread('to.ines', 'silent')).items;
  await ines.noReply({ message: question.msg, seq: question.seq });
  expect((await joel.job({ to: 'ines', id: 'silent' })).state).toBe('done');

  // A number names one agent's question, so it does not answer that of another with the same id.
  const [kurt] = await all('kurt');
  await joel.post({ to: 'ines', text: 'job', id: 'by-hand' });
  const { seq } = await kurt.post({ to: 'ines', text: 'job', id: 'by-hand' });
  expect(await followUp.command(seq)).toMatchObject({ code: 64 });
  expect((await joel.job({ to: 'ines', id: 'by-hand' })).state).toBe('queued');
});

it('an addendum is stored although a retired agent of the recipient’s name has used the same id', async () => {
  const [lena, earlier] = await all('lena', 'milo');
  await earlier.post({ to: 'lena', text: 'theirs', id: 'daily' });
  await earlier.close();
  await retire(mesh.station.ports, { principal: 'local.milo' });
  const [milo] = await all('milo');
  const { seq } = await lena.post({ to: 'milo', text: 'mine', id: 'daily' });
  const { call } = await application('lena');
  const flags = ['--to', 'milo', '--as', 'lena', '--reply-to'];
  expect(await mesh.ws.run(['post', 'command', ...flags, `#${seq}`])).toMatchObject({ code: 0 });
  await call('post', { to: 'milo', text: 'MCP', reply_to: seq });
  expect(await mesh.ws.run(['ask', 'question', '--wait', '2s', ...flags, `#${seq}`])).toMatchObject({ code: 124 });
  const answer = await mesh.ws.run(['post', 'for the retired agent', ...flags, 'daily']);
  expect(answer).toMatchObject({ code: 1, stderr: expect.stringContaining('no longer takes direct posts') });
  expect(texts(await milo.thread('to.milo', 'daily'))).toEqual(['mine', 'command', 'MCP', 'question']);
});

it('reply() to one’s own direct post warns that no answer comes back, and the follow-up that it names is answered', async () => {
  const journal = new MemoryJournal();
  const add = async (name: string) =>
    mesh.connect(await addAgent(mesh.station, { name, direct: true, read: ['team.>'], post: ['team.>'] }), { journal });
  const [fern, gil] = [await add('fern'), await add('gil')];
  const lastOf = async (channel: string) => (await fern.history(channel, { limit: 1 })).items[0].msg;
  const worked = gil.work(({ message }) => `did ${textOf(message)}`, { limit: 4 });
  const contextId = 'talk';
  const reply = await fern.ask({ to: 'gil', text: 'first', contextId });
  const own = await lastOf('to.gil');
  await fern.reply(reply, { text: 'thanks' });
  for (const channel of ['team.own', 'to.mailbox']) {
    await fern.post({ channel, text: 'no direct post' });
    await fern.reply(await lastOf(channel), { text: 'nor this' });
  }
  expect(journal.told('client.ignored')).toEqual([]);

  await fern.reply(own, { text: 'second' });
  expect(await lastOf('to.gil')).not.toHaveProperty('direct');
  await fern.post({ to: 'gil', text: 'third', contextId });
  await worked;
  expect(texts(await gil.history('to.gil'))).toContain('did second');
  expect(texts(await fern.history('to.fern'))).toEqual(['did first', 'did third']);
  expect(journal.told('client.ignored')).toEqual([
    { call: 'reply()', what: expect.stringMatching(/no answer can come back.*post\(\{ to, contextId \}\)/) },
  ]);
});

it('a worker runs only what is for it, and ask ends with 69 if the run has no output', async () => {
  const grant = { read: ['team.>'], post: ['team.>'] };
  const [wes, xia] = [await direct('wes', grant), await direct('xia', grant)];
  await joinDurably(xia, 'team.work');
  const posts = [{ replyTo: 'q', mentions: ['xia'] }, { mentions: ['zoe'] }, { mentions: ['zoe', 'Xia'] }, {}];
  for (const [n, post] of posts.entries()) await wes.post({ channel: 'team.work', text: `post ${n}`, ...post });
  await xia.post({ to: 'wes', text: 'a job', id: 'q' });
  await wes.post({ to: 'xia', text: 'a reply', replyTo: 'q' });
  const [asked, worked] = await Promise.all([
    mesh.shell("cotal ask --to xia 'a further question' --reply-to q --as wes"),
    mesh.shell('cotal work --as xia --only-mine --limit 6 -- cat 2>/dev/null'),
  ]);
  expect(worked).toEqual({ code: 0, output: 'post 2\npost 3\na further question\n' });
  expect(asked).toEqual({ code: 69, output: expect.stringContaining('local.xia is done with it, and had no output') });
  await untilConfirmed(xia);
});

it('the commands warn of grants that read direct posts and of bare milliseconds, and say where a parked question is', async () => {
  await direct('uma');
  expect((await mesh.shell("cotal agent add spy --read '*.uma,*.vic'")).output).toContain(
    '! local.spy may read the direct posts for local.uma\n',
  );
  expect((await mesh.shell('cotal agent add vic --direct')).output).toContain(
    '! local.spy may read the direct posts for local.vic\n',
  );
  expect(await mesh.shell('cotal post --to uma hello --as vic')).toEqual({
    code: 0,
    output: expect.stringMatching(/^✓ post \d+ to local\.uma: stored \(id \S+\)\n$/),
  });
  expect(await mesh.shell('cotal ask --to uma hello --as vic --wait 30')).toEqual({
    code: 124,
    output: expect.stringMatching(/^! --wait 30 means 30 ms; for seconds write 30s\n.*"cotal parked"/s),
  });
  expect(await mesh.shell('cotal post team.plan hello --to uma --as vic')).toMatchObject({ code: 64 });
});

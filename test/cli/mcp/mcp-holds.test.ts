/** `cotal mcp --confirm explicit` as a woken model uses it: holds, `again`, the reply of `ask`, and loops. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { Listener } from '../../../src/connectors/listen/listener.ts';
import { Conversation } from '../../../src/connectors/session/conversation.ts';
import { openHookSocket } from '../../../src/connectors/session/hook-socket.ts';
import { SessionNotices } from '../../../src/connectors/session/notices.ts';
import { writeSessionFile } from '../../../src/connectors/session/session-file.ts';
import { addAgent } from '../../../src/manager/embed.ts';
import { startInProcess } from '../../support/delivery/daemon.ts';
import { listenAs } from '../../support/listener.ts';
import { applicationsOf, texts, untilConfirmed } from '../../support/mcp.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

const mesh = new RunningMesh();
const { application, rawApplication } = applicationsOf(mesh);
const [EXPLICIT, ADDRESSED] = [{ confirm: 'explicit' }, { addressed: true }];

/** An agent that has a session, and a peer. Both take direct posts. */
async function pair(to: string) {
  const connect = async (name: string) =>
    mesh.connect(await addAgent(mesh.station, { name, read: ['team.>'], post: ['team.>'], direct: true }));
  const [agent, peer] = [await connect(to), await connect(`${to}_peer`)];
  const send = (text: string, more = {}) => peer.post({ to, id: text, text, ...more });
  const untilJob = (id: string, state: string) =>
    until(
      async () => (await peer.job({ to, id })).state === state,
      () => peer.job({ to, id }),
    );
  /** The oldest post of the peer, which it confirms. */
  const received = async () => {
    const { items } = await until(async () => {
      const page = await peer.addressed({ limit: 1 });
      return page.items.length > 0 && page;
    }, 'a post for the peer');
    await peer.confirmAddressed(items);
    return items[0];
  };
  return { agent, peer, send, untilJob, received };
}

it('two servers of one agent never get the same post with addressed, and a hold ends with its server', async () => {
  const { agent, peer, send, untilJob } = await pair('twin');
  const servers = [await application('twin', EXPLICIT), await application('twin', EXPLICIT)];
  const all = ['q1', 'q2', 'q3', 'q4', 'q5', 'q6'];
  for (const text of all) await send(text);
  await untilConfirmed(agent, 6);
  expect((await agent.addressed()).items).toHaveLength(6);
  expect(await peer.job({ to: 'twin', id: 'q1' })).toMatchObject({ state: 'queued' });

  const got = [[], []];
  for (const _ of [1, 2, 3]) {
    const answers = await Promise.all(servers.map(({ call }) => call('inbox', { ...ADDRESSED, limit: 1 })));
    for (const [at, answer] of answers.entries()) got[at].push(...texts(answer));
  }
  expect(got.flat().sort()).toEqual(all);
  expect(await agent.addressed()).toMatchObject({ items: [], count: 6 });
  expect(await peer.job({ to: 'twin', id: 'q1' })).toMatchObject({ state: 'running', readers: 2 });

  await servers[0].client.close();
  await untilJob(got[0][0], 'queued');
  expect(texts(await servers[1].call('inbox', ADDRESSED))).toEqual(got[0]);
});

it('a post that does not fit into the answer is not held, and the holds of a killed server end', async () => {
  const { agent, send, untilJob } = await pair('killed');
  for (const id of ['shown', 'left']) await send('x'.repeat(5_000), { id });
  await untilConfirmed(agent, 2);
  const server = await rawApplication('killed', EXPLICIT);
  server.send('tools/call', { name: 'inbox', arguments: ADDRESSED }, 1);
  expect(JSON.parse(await server.next()).result.structuredContent).toMatchObject({
    posts: [{ id: 'shown' }],
    more: true,
  });
  await untilJob('left', 'queued');
  await untilJob('shown', 'running');
  server.child.kill('SIGKILL');
  await untilJob('shown', 'queued');
  expect((await agent.addressed()).items).toHaveLength(2);
});

it.each([
  ['clear1', ADDRESSED],
  ['clear2', {}],
])('a new conversation of %s is led to the unconfirmed post, by the notice and by inbox %j', async (name, input) => {
  const { agent, send } = await pair(name);
  const { call } = await application(name, EXPLICIT);
  await send('well?');
  expect(await call('inbox', { ...input, wait_seconds: 50 })).not.toHaveProperty('note');
  const { notices } = listenAs(agent, { pausesMs: Array(100).fill(200) });
  expect(await until(() => notices.find(({ unconfirmed }) => unconfirmed), 'the repeat')).toEqual({
    posts: 0,
    unconfirmed: 1,
    text: 'plane3: 1 post is still unconfirmed. Call the tool inbox with addressed and again.',
  });
  expect(await call('inbox', input)).toMatchObject({ posts: [], note: expect.stringContaining('inbox with again') });
  const again = await call('inbox', { ...input, again: true });
  expect([texts(again), again.note]).toEqual([['well?'], undefined]);
});

it('the reply that ask shows has a receipt and makes no notice, but a later reply does', async () => {
  const { agent, peer, received } = await pair('asker');
  const { call } = await application('asker', EXPLICIT);
  const { notices, notice } = listenAs(agent);
  const asked = async (text: string) => {
    const asking = call('ask', { to: 'asker_peer', text });
    await peer.reply((await received()).msg, { parts: [{ data: { b: 1, a: text }, kind: 'data' }] });
    return (await asking).reply;
  };
  const [first, second] = [await asked('one'), await asked('two')];
  expect(await call('confirm', { receipts: [first.receipt] })).toEqual({ unconfirmed: 1 });
  await untilConfirmed(agent, 1);
  expect(await call('inbox')).toMatchObject({ posts: [{ id: second.id, receipt: second.receipt }], more: false });

  const { remarks } = listenAs(peer);
  await until(() => remarks[0], 'the peer listens');
  const waiting = await call('ask', { to: 'asker_peer', text: 'three', wait_seconds: 0 });
  expect(waiting).toMatchObject({ outcome: 'waiting', state: 'queued', listening: true });
  await peer.reply((await received()).msg, { text: 'late' });
  await notice(0);
  expect(notices).toMatchObject([{ posts: 1, unconfirmed: 0 }]);
  expect(texts(await call('inbox', ADDRESSED))).toEqual(['late']);
});

it('a question in return is confirmed by its answer, and neither it nor the end of a job wakes the asker', async () => {
  const { agent, peer, send, received } = await pair('back');
  const { call } = await application('back', EXPLICIT);
  const { notices, notice } = listenAs(agent);
  const asking = call('ask', { to: 'back_peer', text: 'review it' });
  const job = await received();
  peer.ask({ to: 'back', text: 'which?', replyTo: job.msg.id }).catch(() => {});
  const { question, id } = await asking;
  expect(await call('post', { to: 'back_peer', reply_to: question.id, text: 'this' })).toMatchObject({
    confirmed: true,
  });
  const waiting = call('ask', { id: 'other', to: 'back_peer', text: 'and that' });
  const { items } = await until(async () => {
    const page = await peer.addressed();
    return page.items.some(({ msg }) => msg.id === 'other') && page;
  }, `the job after ${id}`);
  const { msg: message, seq } = items.find(({ msg }) => msg.id === 'other');
  await peer.noReply({ message, seq });
  expect(await waiting).toMatchObject({ outcome: 'no-reply' });
  await send('afterwards');
  await notice(0);
  expect(notices).toMatchObject([{ posts: 1, unconfirmed: 0 }]);
});

it('the post of a killed reader is announced and shown while the server holds another from a plain inbox', async () => {
  const { agent, send, untilJob } = await pair('heir');
  const [{ call }, killed] = [await application('heir', EXPLICIT), await rawApplication('heir', EXPLICIT)];
  await send('kept');
  expect(texts(await call('inbox', { wait_seconds: 50 }))).toEqual(['kept']);
  await send('lost');
  killed.send('tools/call', { name: 'inbox', arguments: { wait_seconds: 50 } }, 1);
  await killed.next();
  await untilJob('lost', 'running');
  const { notice } = listenAs(agent, { isOwnServer: () => false });
  killed.child.kill('SIGKILL');
  expect(await notice(0)).toMatchObject({ posts: 1, unconfirmed: 0 });
  expect(texts(await call('inbox', ADDRESSED))).toEqual(['lost']);
});

it('a session is reminded only of the posts that its own server holds', async () => {
  const { agent, send } = await pair('own');
  const notices = new SessionNotices(
    (setting) => new Listener({ withAgent: (work) => work(agent), pausesMs: Array(100).fill(200), ...setting }),
  );
  const addServer = (holder: string) => notices.addServer(holder);
  vi.stubEnv('COTAL_HOME', mesh.ws.home);
  onTestFinished(() => void vi.unstubAllEnvs());
  const socket = await openHookSocket(
    new Conversation({ addServer, exchange: (news) => notices.exchange(news, true), tell: () => {} }).answer,
  );
  onTestFinished(socket.close);
  writeSessionFile(socket.folder, { as: 'own', wakesWhenIdle: true });
  const own = await application('own', { ...EXPLICIT, env: { COTAL_SESSION: socket.folder } });
  await own.client.listTools();
  for (const [text, { call }] of Object.entries({ theirs: await application('own', EXPLICIT), ours: own })) {
    await send(text);
    expect(texts(await call('inbox', { ...ADDRESSED, wait_seconds: 50 }))).toEqual([text]);
  }
  await notices.start({ onDue: () => {} });
  onTestFinished(() => void notices.stop());
  expect(await until(() => notices.take(), 'the reminder')).toMatch(/^plane3: 1 post is still unconfirmed/);
});

it('ask says that its recipient cannot be woken', async () => {
  const { peer } = await pair('caller');
  const { call } = await application('caller', EXPLICIT);
  const { remarks } = listenAs(peer, { canWake: () => false });
  await until(() => remarks.length > 0, 'it listens');
  expect(await call('ask', { to: 'caller_peer', text: 'well?', wait_seconds: 0 })).toMatchObject({
    listening: true,
    unwakeable: true,
    note: expect.stringContaining('cannot be woken'),
  });
});

it('post warns of a loop from hop 20 on, and stores the reply', async () => {
  const { send, received } = await pair('polite');
  const { call } = await application('polite', EXPLICIT);
  const thank = async (hops: number) => {
    await send(`thanks ${hops}`, { hops });
    const { posts } = await call('inbox', { ...ADDRESSED, wait_seconds: 50 });
    const { warnings } = await call('post', { to: 'polite_peer', reply_to: posts[0].id, text: 'thank you' });
    return [(await received()).msg.hops, warnings];
  };
  expect(await thank(18)).toEqual([19, undefined]);
  expect(await thank(19)).toEqual([20, [expect.stringMatching(/loop.*wakes no session/)]]);
});

it('a hold outlasts a restart of the daemon', async () => {
  const { peer, send } = await pair('steady');
  const [first, second] = [await application('steady', EXPLICIT), await application('steady', EXPLICIT)];
  await send('held');
  expect(texts(await first.call('inbox', { ...ADDRESSED, wait_seconds: 50 }))).toEqual(['held']);
  await mesh.ws.run(['down', 'delivery']);
  await mesh.ws.run(['doctor', '--fix']);
  const start = () => startInProcess({ space: 'main', root: mesh.ws.root, url: mesh.url });
  const daemon = await start();
  onTestFinished(daemon.stop);
  await until(async () => (await peer.job({ to: 'steady', id: 'held' })).state === 'running', 'the hold is back');
  expect(texts(await second.call('inbox', ADDRESSED))).toEqual([]);
  await first.client.close();
});

/** A call belongs to the client from its first line to the close: its content, its place, and its end. */
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { type Agent, connectAgent, textOf } from '../../../src/client/client.ts';
import { WINDOW } from '../../../src/client/posting/outbox.ts';
import { chatSubject, railSubjects } from '../../../src/domain/wire/subjects.ts';
import { credsText } from '../../../src/services/credential.ts';
import { TcpProxy } from '../../../src/torture/proxy.ts';
import { type InProcess, startInProcess } from '../../support/delivery/daemon.ts';
import { upTo } from '../../support/flood.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';
import '../../support/seed.ts';
import { until } from '../../support/until.ts';

let mesh: Mesh;
let daemon: InProcess;
let agents = 0;

beforeAll(async () => {
  mesh = await startMesh();
  daemon = await startInProcess(mesh);
});
afterAll(async () => {
  await daemon.stop();
  await mesh.dispose();
});

const add = () => mesh.addAgent({ name: `a${++agents}`, read: ['team.>'], post: ['team.>'], direct: true });

async function connect(more = {}, added = undefined): Promise<Agent> {
  const creds = credsText((added ?? (await add())).credential);
  const agent = await connectAgent({ url: mesh.url, creds, timeoutMs: 30_000, journal: { tell: () => {} }, ...more });
  onTestFinished(() => agent.close());
  return agent;
}

async function behindProxy(more = {}) {
  const proxy = await TcpProxy.to(mesh.url);
  onTestFinished(() => proxy.close());
  return { proxy, agent: await connect({ url: proxy.url, ...more }) };
}

/** Hears an agent's requests to the daemon, and answers none. */
async function overhear({ principal }: Agent) {
  const connection = await mesh.connect('delivery');
  const requests = [];
  connection.subscribe(railSubjects('main', 'delivery'), { callback: (_, heard) => void requests.push(heard.json()) });
  await connection.flush();
  onTestFinished(() => connection.close());
  return () => connection.flush().then(() => requests.splice(0).filter(({ from }) => from.id === principal));
}

async function withoutDaemon<T>(work: () => Promise<T>): Promise<T> {
  await daemon.stop();
  try {
    return await work();
  } finally {
    daemon = await startInProcess(mesh);
  }
}

const got = async (agent: Agent, channel = `to.${agent.name}`) => (await agent.history(channel, { limit: 200 })).items;
const textsFor = async (agent: Agent) => (await got(agent)).map(({ msg }) => textOf(msg));
const endOf = (call: Promise<unknown>) => call.then(() => 'done').catch(({ code }) => code);
const asked = (agent: Agent, request) => new Promise((onAsked, fail) => agent.ask(request, { onAsked }).catch(fail));

async function jobFor(worker: Agent, asker: Agent) {
  const { seq } = await asker.post({ to: worker.name, text: 'job' });
  return { seq, message: (await got(worker)).at(-1).msg };
}

describe('a call', () => {
  it('has the content that its request had then', async () => {
    const [ann, bob] = [await connect(), await connect()];
    const request = { to: bob.name };
    await Promise.all(['a', 'b', 'c'].map((text) => asked(ann, Object.assign(request, { text }))));
    const data = {};
    const post = (n) => ann.post({ to: bob.name, parts: [{ kind: 'data', data: Object.assign(data, { n }) }] });
    await Promise.all([1, 2, 3].map(post));
    expect((await got(bob)).map(({ msg }) => textOf(msg) || msg.parts[0].data.n)).toEqual(['a', 'b', 'c', 1, 2, 3]);
  });

  it('does not overtake an earlier one to the same recipient', async () => {
    const [ann, bob] = [await connect(), await connect()];
    const to = bob.name;
    for (const _ of upTo(5))
      await Promise.all([ann.post({ to, text: 'context' }), asked(ann, { to, text: 'question' })]);
    expect(await textsFor(bob)).toEqual(upTo(5).flatMap(() => ['context', 'question']));
  });

  it('asks the daemon only for the address of a recipient', async () => {
    const [ann, bob] = [await connect(), await connect()];
    const heard = await overhear(ann);
    await ann.post({ channel: 'team.a', text: 'post' });
    await ann.post({ to: bob.name, text: 'post' });
    // A question that stayed open would soon look for its reply.
    const stop = new AbortController();
    await endOf(ann.ask({ to: bob.name, text: 'question' }, { signal: stop.signal, onAsked: () => stop.abort() }));
    await ann.close();
    expect(await heard()).toMatchObject([{ op: 'directAddress' }, { op: 'directAddress' }]);
  });

  it('ends by its own bound when it is cut off, while a post waits on', async () => {
    const { agent, proxy } = await behindProxy({ timeoutMs: 4_000 });
    const channel = 'team.cut';
    await asked(agent, { channel, text: 'keeps the subscription' });
    const [{ msg }] = await got(await connect(), channel);
    proxy.hold('toBroker');
    const patient = endOf(agent.post({ channel, text: 'post' }));
    const bounded = [
      agent.ask({ channel, text: 'ask' }, { waitMs: 2_000 }),
      agent.reply(msg, { text: 'reply' }, { waitMs: 0 }),
    ];
    proxy.refuse(true);
    proxy.drop();
    expect(await Promise.all(bounded.map(endOf))).toEqual(['post.unanswered', 'post.unanswered']);
    proxy.refuse(false);
    expect(await patient).toBe('done');
  });

  it('that answers by name waits for another node of a cluster, and then looks up its asker', async () => {
    const nodes = [await TcpProxy.to(mesh.url), await TcpProxy.to(mesh.url)];
    for (const node of nodes) onTestFinished(() => node.close());
    const lost = Promise.withResolvers();
    const inspect = ({ event }) => event?.type === 'connection.lost' && lost.resolve();
    const [ann, bob] = [await connect(), await connect({ url: nodes.map(({ url }) => url).join(), inspect })];
    const { message } = await jobFor(bob, ann);
    for (const node of nodes) {
      node.refuse(true);
      node.drop();
    }
    await lost.promise;
    const answer = bob.post({ to: ann.name, replyTo: message.id, text: 'answer' }).catch(({ code }) => code);
    // This shares the answer's lookup, which has therefore failed too.
    expect(await endOf(bob.reply(message, { text: 'impatient' }, { waitMs: 0 }))).toBe('rail.silent');
    nodes[1].refuse(false);
    expect(await answer).toMatchObject({ direct: { to: ann.principal } });
  });

  it('that names a post reaches no later agent of its sender’s name, and by name is stored without a daemon', async () => {
    const added = await add();
    const [ann, bob] = [await connect({}, added), await connect()];
    const { message } = await jobFor(bob, ann);
    const ofEarlierAnn = { ...message, id: 'earlier', direct: { uid: 'retired' } };
    const connection = await mesh.connect(added.credential);
    await connection.request(chatSubject('main', ann.principal, message.channel), JSON.stringify(ofEarlierAnn), {
      timeout: 30_000,
    });
    const late = { replyTo: 'earlier', text: 'late' };
    const byName = [
      bob.post({ to: ann.name, ...late }),
      bob.post({ channel: `to.${ann.name}`, ...late }),
      asked(bob, { to: ann.name, ...late }),
    ].map(endOf);
    expect(await Promise.all(byName)).toEqual(Array(3).fill('direct.unknown'));
    const [byId] = await withoutDaemon(async () => {
      const stored = await bob.post({ to: ann.name, replyTo: message.id, text: 'answer' });
      expect(stored.direct.to).toBeNull();
      const waiting = [endOf(bob.post({ channel: `to.${bob.name}`, ...late }))];
      expect(await endOf(bob.reply(message, { text: 'impatient' }, { waitMs: 0 }))).toBe('rail.silent');
      return waiting;
    });
    expect(await byId).toBe('direct.unknown');
    expect(await textsFor(ann)).toEqual(['answer']);
  });

  it('that names a post waits neither beyond a close, nor for a single server that is down', async () => {
    const [ann, { agent: bob, proxy }] = [await connect(), await behindProxy()];
    const request = { to: 'somebody', replyTo: 'question', text: 'never' };
    await withoutDaemon(async () => {
      const waiting = endOf(ann.post({ channel: `to.${ann.name}`, replyTo: 'question', text: 'never' }));
      await ann.close();
      expect(await waiting).toBe('client.closed');
    });
    proxy.refuse(true);
    proxy.drop();
    await until(() => bob.whyCutOff, 'bob is still connected');
    const offline = endOf(bob.post(request));
    await bob.close();
    expect(await offline).toBe('post.unanswered');
  });

  it('that answers a recent, confirmed question by its id costs the same in a long history', async () => {
    const [ann, bob] = [await connect(), await connect()];
    const to = bob.name;
    const heard = await overhear(bob);
    const answerOne = async () => {
      const { id } = await ann.post({ to, text: 'question' });
      // Like a confirmation, this leaves the question only in the history.
      await until(async () => (await ann.cancel({ to, id })).state === 'gone', 'it is still pending');
      await heard();
      await bob.post({ to: ann.name, replyTo: id, text: 'answer' });
      // The read of the pending posts is repeated for as long as the daemon lists them.
      return (await heard()).filter(({ args }) => !args.pending).map(({ op }) => op);
    };
    expect(await answerOne()).toEqual(['directAddress', 'readHistory']);
    await Promise.all(upTo(600).map((text) => ann.post({ to, text })));
    expect(await answerOne()).toEqual(['directAddress', 'readHistory']);
  });
});

describe('close()', () => {
  it('gives each call its first attempt, and then ends the questions', async () => {
    const [ann, bob] = [await connect(), await connect()];
    const [first, second, third] = [await jobFor(bob, ann), await jobFor(bob, ann), await jobFor(bob, ann)];
    const calls = [
      bob.post({ to: ann.name, text: 'post' }),
      bob.reply(first.message, { text: 'reply' }),
      bob.noReply(second),
      bob.ask({ to: ann.name, text: 'question' }),
      bob.post({ channel: `to.${bob.name}`, replyTo: third.message.id, text: 'by id' }),
    ].map(endOf);
    await bob.close();
    expect(await Promise.all(calls)).toEqual(['done', 'done', 'done', 'client.closed', 'done']);
    expect(await textsFor(ann)).toEqual(['post', 'reply', expect.stringMatching(/no reply/), 'question', 'by id']);
  });

  it('stores the posts although the connection is lost meanwhile, and sends none with an empty id twice', async () => {
    const flushing = Promise.withResolvers();
    const inspect = ({ actorRef }) => actorRef.id === 'flushPosts' && flushing.resolve();
    const { agent, proxy } = await behindProxy({ inspect });
    proxy.hold('toBroker');
    const nameless = endOf(agent.post({ channel: 'team.once', text: 'once', id: '' }));
    const posts = Promise.all(upTo(3 * WINDOW.posts).map((text) => agent.post({ channel: 'team.burst', text })));
    const closed = agent.close();
    await flushing.promise;
    proxy.drop();
    const seqs = (await posts).map(({ seq }) => seq);
    await closed;
    expect(seqs).toEqual(seqs.map((_, n) => seqs[0] + n));
    expect([await nameless, await got(await connect(), 'team.once')]).toEqual(['post.unanswered', []]);
  });

  it('stores the replies whose lookups are lost with the connection', async () => {
    const [ann, { agent: bob, proxy }] = [await connect(), await behindProxy()];
    const [first, second] = [await jobFor(bob, ann), await jobFor(bob, ann)];
    const heard = await overhear(bob);
    proxy.hold('toClient');
    const calls = [
      bob.reply(first.message, { text: 'reply' }),
      bob.noReply(second),
      bob.post({ to: ann.name, replyTo: first.message.id, text: 'by name' }),
      bob.post({ channel: `to.${bob.name}`, replyTo: first.message.id, text: 'by id' }),
    ].map(endOf);
    const closed = bob.close();
    await until(async () => (await heard()).length > 0, 'no lookup is under way');
    proxy.drop();
    await closed;
    expect(await Promise.all(calls)).toEqual(['done', 'done', 'done', 'done']);
    expect(await textsFor(ann)).toEqual(['reply', expect.stringMatching(/no reply/), 'by name', 'by id']);
  });

  it('stops the worker while a post still waits for the credential', async () => {
    const added = await add();
    const text = credsText(added.credential);
    const slowRead = Promise.withResolvers();
    const reads = [text];
    const bob = await connect({ creds: () => reads.pop() ?? slowRead.promise, timeoutMs: 600_000 }, added);
    const working = bob.work(() => {});
    const denied = endOf(bob.post({ channel: 'other', text: 'waits' }));
    const closed = bob.close();
    await working;
    slowRead.resolve(text);
    await closed;
    expect(await denied).toBe('post.denied');
  });
});

it('random calls that nobody awaits all end, and are stored as they were called and in that order', async () => {
  const added = await add();
  const [ann, ...peers] = [await connect({}, added), await connect(), await connect()];
  const jobs = [await jobFor(ann, peers[0]), await jobFor(ann, peers[1])];
  const channels = ['team.p0', 'team.p1'];
  const kinds = {
    post: (agent, n, request) => agent.post(Object.assign(request, { channel: channels[n] })),
    ask: (agent, n, request) => agent.ask(Object.assign(request, { channel: channels[n] })),
    'post to': (agent, n, request) => agent.post(Object.assign(request, { to: peers[n].name })),
    'post on its channel': (agent, n, request) =>
      agent.post(Object.assign(request, { channel: `to.${peers[n].name}` })),
    'ask to': (agent, n, request) => agent.ask(Object.assign(request, { to: peers[n].name })),
    'ask with an id': (agent, n, request) => agent.ask(Object.assign(request, { to: peers[n].name, id: request.text })),
    reply: (agent, n, request) => agent.reply(jobs[n].message, request),
    'reply by name': (agent, n, request) =>
      agent.post(Object.assign(request, { to: peers[n].name, replyTo: jobs[n].message.id })),
  };
  const aCall = fc.record({
    kind: fc.constantFrom(...Object.keys(kinds)),
    n: fc.nat(1),
    pauseMs: fc.constantFrom(0, 0, 0, 1, 5),
  });
  let runs = 0;

  const property = fc.asyncProperty(
    fc.array(aCall, { minLength: 4, maxLength: 24, size: 'max' }),
    fc.nat(24),
    async (calls, closeAt) => {
      const agent = await connect({}, added);
      const contextId = `run ${++runs}`;
      const lines = [[], [], []];
      const [ends, expectedEnds] = [[], []];
      for (const [at, { kind, n, pauseMs }] of calls.entries()) {
        if (pauseMs > 0) await new Promise((later) => setTimeout(later, pauseMs));
        if (at === closeAt) void agent.close();
        const [text, data] = [`${contextId}: ${at}`, { at }];
        const request = { text, contextId, parts: [{ kind: 'data', data }] };
        ends.push(endOf(kinds[kind](agent, n, request)));
        Object.assign(request, { text: 'changed', to: 'nobody', channel: 'nowhere', id: '', replyTo: 'nothing' });
        data.at = -1;
        expectedEnds.push(at < closeAt && !kind.startsWith('ask') ? 'done' : 'client.closed');
        if (at < closeAt) lines[kind === 'post' || kind === 'ask' ? 2 : n].push([text, at]);
      }
      await agent.close();
      expect(await Promise.all(ends)).toEqual(expectedEnds);
      const onChannels = [...(await got(ann, channels[0])), ...(await got(ann, channels[1]))].sort(
        (a, b) => a.seq - b.seq,
      );
      const ofRun = (items) =>
        items.filter(({ msg }) => msg.contextId === contextId).map(({ msg }) => [textOf(msg), msg.parts[1].data.at]);
      expect([await got(peers[0]), await got(peers[1]), onChannels].map(ofRun)).toEqual(lines);
    },
  );
  await fc.assert(property, { numRuns: 20 });
});

it('a client with a worker and 1,000 questions is one actor system', async () => {
  const roots = new Set();
  const started = [];
  let system: { getSnapshot(): object };
  const inspect = ({ type, rootId, actorRef }) => {
    system = actorRef.system;
    roots.add(rootId);
    if (type === '@xstate.actor') started.push(actorRef.id);
  };
  const ann = await connect({ inspect });
  const working = ann.work(() => {});
  await Promise.all(upTo(1_000).map((text) => asked(ann, { channel: 'team.many', text })));
  // XState goes through these whenever an actor stops.
  expect(Object.keys(system.getSnapshot()._scheduledEvents).length).toBeLessThan(10);
  await Promise.all([ann.close(), working]);
  const count = (id: string) => started.filter((each) => each === id).length;
  expect([roots.size, count('work-pool'), count('worker.1'), count('question')]).toEqual([1, 1, 1, 1_000]);
});

it('a daemon that hangs holds up no post to a channel', async () => {
  const ann = await connect({ timeoutMs: 600_000 });
  await withoutDaemon(async () => {
    await overhear(ann);
    const stop = new AbortController();
    const waiting = Promise.allSettled([
      ann.post({ to: 'somebody', text: 'needs an address' }, stop),
      ann.ask({ channel: 'team.a', id: 'chosen', text: 'needs the history' }, stop),
    ]);
    expect(await endOf(ann.post({ channel: 'team.a', text: 'passes' }))).toBe('done');
    stop.abort('enough');
    expect(await waiting).toMatchObject([{ reason: 'enough' }, { reason: 'enough' }]);
  });
});

/** Calls that wait for the mesh, and what ends their wait. */
import { getEventListeners } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { type Agent, type Surfaced, textOf } from '../../../src/client/client.ts';
import { WINDOW } from '../../../src/client/posting/outbox.ts';
import { credsText } from '../../../src/services/credential.ts';
import { fixtureOfEachTest, freezeBroker } from '../../support/agents.ts';
import { until } from '../../support/until.ts';

const fixture = fixtureOfEachTest();
const add = (name: string) => fixture.mesh.addAgent({ name, read: ['team.>'], post: ['team.>'], direct: true });
const IDS = ['replied', 'silent', 'parked'];
const enough = new Error('enough');

/** Bob holds three jobs of Ann. */
async function start() {
  await fixture.serve();
  const ann = await fixture.connect(await add('ann'), { timeoutMs: 30_000 });
  const bob = await fixture.connect(await add('bob'), { timeoutMs: 30_000 });
  for (const id of IDS) await ann.post({ to: 'bob', id, text: 'job' });
  const read = bob.openRead();
  const posts: Surfaced[] = [];
  while (posts.length < IDS.length) posts.push(...(await read.take({ waitMs: 30_000 })));
  const endAll = (options = {}) => [
    bob.reply(posts[0].message, { text: 'result' }, options),
    bob.noReply(posts[1], options),
    posts[2].park('no luck', options),
  ];
  return { ann, bob, posts, endAll };
}

const errorsOf = async (calls: Promise<unknown>[]) => (await Promise.allSettled(calls)).map(({ reason }) => reason);
const codesOf = async (calls: Promise<unknown>[]) => [...new Set((await errorsOf(calls)).map((error) => error?.code))];
const textsOn = async (agent: Agent, channel: string) =>
  (await agent.history(channel)).items.map(({ msg }) => textOf(msg));

it.each(['daemon', 'broker'])(
  'reply, noReply and park wait while the %s is away, and each is stored once',
  async (what) => {
    const { ann, bob, endAll } = await start();
    await ann.post({ channel: 'team.a', text: 'anybody?' });
    const [onChannel] = (await bob.history('team.a')).items;
    await fixture.unserve();
    if (what === 'broker') {
      await fixture.mesh.stopBroker();
      await until(() => bob.whyCutOff, 'bob is still connected');
    }
    const ended = errorsOf([...endAll(), bob.reply(onChannel.msg, { text: 'me' })]);
    expect(await codesOf(endAll({ waitMs: 300 }))).toEqual(['rail.silent']);
    if (what === 'broker') await fixture.mesh.startBroker();
    await fixture.serve();
    expect((await ended).filter(Boolean)).toEqual([]);
    const states = () => Promise.all(IDS.map(async (id) => (await ann.job({ to: 'bob', id })).state));
    await until(async () => String(await states()) === 'answered,done,parked', states);
    expect(await textsOn(ann, 'to.ann')).toHaveLength(3);
    expect(await textsOn(ann, 'team.a')).toEqual(['anybody?', 'me']);
  },
);

it('a signal or close() ends their wait, and nothing is sent afterwards', async () => {
  const { ann, bob, endAll } = await start();
  await fixture.unserve();
  const stop = new AbortController();
  const aborted = errorsOf(endAll({ signal: stop.signal }));
  expect(await codesOf(endAll({ waitMs: 0 }))).toEqual(['rail.silent']);
  stop.abort(enough);
  expect(await aborted).toEqual([enough, enough, enough]);
  await fixture.serve();
  expect(await codesOf(endAll({ waitMs: Number.NaN }))).toEqual(['client.option']);
  expect(await textsOn(ann, 'to.ann')).toEqual([]);

  await fixture.unserve();
  const closed = codesOf(endAll());
  expect(await codesOf(endAll({ waitMs: 0 }))).toEqual(['rail.silent']);
  await bob[Symbol.asyncDispose]();
  expect(await closed).toEqual(['client.closed']);
});

it('every call that waits ends with its signal, and all share one listener', async () => {
  const { ann, bob, posts, endAll } = await start();
  const late = await add('late');
  const calls = (options) => [
    ...endAll(options),
    fixture.connect(late, options),
    posts[0].isPending(options),
    bob.post({ to: 'ann', text: 'never' }, options),
    bob.ask({ to: 'ann', text: 'never' }, options),
    bob.ask({ channel: 'team.a', text: 'never' }, options),
    ann.job({ to: 'bob', id: IDS[0] }, options),
    ann.cancel({ to: 'bob', id: IDS[0] }, options),
    bob.join('team.a', options),
    bob.leave('team.b', options),
    bob.thread('team.a', 'id', options),
    bob.history('team.a', options),
    bob.recipients('team.a', 1, options),
    bob.retryParked(1, options),
    bob.dropParked(1, options),
    bob.addressed(options),
    bob.pendingByChannel(options),
    bob.skip('team.a', 1, options),
    ...['memberships', 'members', 'pendingCount', 'deliveredCount', 'peek', 'parked'].map((call) => bob[call](options)),
  ];
  expect(await codesOf(calls({ signal: new AbortController() }))).toEqual(['client.option']);
  expect(new Set(await errorsOf(calls({ signal: AbortSignal.abort(enough) })))).toEqual(new Set([enough]));
  expect(bob.standings()).toEqual([]);

  await freezeBroker(fixture.mesh);
  const stop = new AbortController();
  const errors = errorsOf(calls({ signal: stop.signal }));
  await pause(10);
  const listeners = getEventListeners(stop.signal, 'abort');
  stop.abort(enough);
  expect(new Set(await errors.finally(() => fixture.mesh.thaw()))).toEqual(new Set([enough]));
  expect(listeners).toHaveLength(1);
  await bob.post({ to: 'ann', text: 'later' });
  expect(await textsOn(ann, 'to.ann')).toEqual(['later']);
  expect(await textsOn(ann, 'team.a')).toEqual([]);
  expect((await bob.pendingCount()).pending).toBe(3);
});

it('a question and a reply that are aborted while they wait behind other posts are never sent', async () => {
  await fixture.serve();
  let posting = 0;
  const inspect = ({ type, actorRef }) => {
    if (type === '@xstate.actor' && actorRef.id === 'postQuestion') posting++;
  };
  const ann = await fixture.connect(await add('ann'), { inspect, timeoutMs: 60_000 });
  const stop = new AbortController();
  const { signal } = stop;
  const channel = 'team.a';
  // An open question keeps the subscription, so the next question need not wait for the broker.
  await new Promise((onAsked, fail) => ann.ask({ channel, text: 'first' }, { signal, onAsked }).catch(fail));
  const [{ msg }] = (await ann.history(channel)).items;

  await freezeBroker(fixture.mesh);
  const burst = Array.from({ length: WINDOW.posts }, () => ann.post({ channel: 'team.b', text: 'ahead' }));
  const errors = errorsOf([
    ann.ask({ channel, text: 'never' }, { signal }),
    ann.reply(msg, { text: 'never' }, { signal }),
  ]);
  await until(() => posting === 2, 'the question is not being posted');
  stop.abort(enough);
  expect(await errors.finally(() => fixture.mesh.thaw())).toEqual([enough, enough]);
  await Promise.all([...burst, ann.post({ channel, text: 'last' })]);
  expect(await textsOn(ann, channel)).toEqual(['first', 'last']);
});

it('direct posts keep their order although reads of the credential overtake each other', async () => {
  await fixture.serve();
  const added = await add('ann');
  let delayMs = 30;
  const ann = await fixture.connect(added, { creds: () => pause(Math.max(0, delayMs--), credsText(added.credential)) });
  const bob = await fixture.connect(await add('bob'));
  const texts = Array.from({ length: 20 }, (_, n) => `${n}`);
  await Promise.all(texts.map((text) => ann.post({ to: 'bob', text })));
  expect(await textsOn(bob, 'to.bob')).toEqual(texts);
});

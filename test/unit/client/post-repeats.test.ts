/** For how long an unanswered post is sent again, on a simulated clock. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { TimeoutError } from '@nats-io/nats-core';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { createActor } from 'xstate';
import { bindReconnectWait } from '../../../src/client/posting/bind-posting.ts';
import { compose } from '../../../src/client/posting/compose.ts';
import { Entrance } from '../../../src/client/posting/entrance.ts';
import { Outbox, WINDOW } from '../../../src/client/posting/outbox.ts';
import { post } from '../../../src/client/posting/posting.ts';
import { Tiers } from '../../../src/client/posting/tiers.ts';
import { streams } from '../../../src/domain/wire/subjects.ts';
import { ELECTIONS_MS } from '../../../src/services/nats/connection/elections.ts';

const MAX_PAYLOAD = 1024 * 1024;
const NEVER = Number.POSITIVE_INFINITY;
const ACK = Buffer.from(JSON.stringify({ stream: streams('main').chat, seq: 7 }));
const TOO_LARGE = Buffer.from(
  JSON.stringify({
    stream: streams('main').chat,
    error: { code: 400, err_code: 10054, description: 'message size exceeds maximum allowed' },
  }),
);

beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }));
afterEach(() => void vi.useRealTimers());

/** The first attempts time out after these times, and the next one is stored. */
function connectionWith(silencesMs: number[], maxMsgSize: number) {
  let answer: (error: Error | null, message?: object) => void;
  return {
    info: { max_payload: MAX_PAYLOAD },
    closed: () => new Promise(() => {}),
    isClosed: () => false,
    status: () => [],
    subscribe: (_subject: string, { callback }) => {
      answer = callback;
      return { unsubscribe: () => {} };
    },
    publish: (_subject, data) => {
      if (data.length > maxMsgSize) return answer(null, { data: TOO_LARGE });
      const silenceMs = silencesMs.shift();
      if (silenceMs === undefined) return answer(null, { data: ACK });
      if (silenceMs === NEVER) return;
      vi.advanceTimersByTime(silenceMs);
      answer(new TimeoutError());
    },
  };
}

/** A sender whose connection is lost and comes back on demand. */
function senderAfter(silencesMs: number[], patienceMs: number, maxMsgSize = MAX_PAYLOAD) {
  const connection = connectionWith(silencesMs, maxMsgSize);
  let shut: object | undefined;
  const sender = { space: 'main', principal: 'local.alice', name: 'alice', secret: 'secret', open: false };
  const broker = { connection, timeoutMs: 5_000, maxPayload: MAX_PAYLOAD, shut: () => shut };
  const tiers = new Tiers({ lease: async () => ({ kind: 'ready' }), classOf: async () => 'durable' });
  const entrance = new Entrance({ mustBeOpen: () => {}, isOffline: () => shut !== undefined });
  const outbox = new Outbox({
    daemon: { request: async () => ({ kind: 'silent' }) },
    tell: () => {},
    isPatient: () => true,
    timeoutMs: 5_000,
    roundTrip: { ms: 100, distanceMs: 100, answered() {}, async measure() {} },
  });
  const setting = {
    ...sender,
    broker,
    tiers,
    outbox,
    patienceMs,
    link: { renewFor: () => {} },
    ignored: { tell: () => {} },
  };
  const actor = createActor(bindReconnectWait(outbox, tiers)).start();
  onTestFinished(() => void actor.stop());
  return {
    outbox,
    entrance,
    post: (more = {}, { mark, waitMs } = {}) => {
      const message = { ...compose(sender, { channel: 'team.plan', text: 'hello', ...more }), direct: mark };
      return entrance.enter({ channel: message.channel, waitMs }, (ticket) => post(setting, message, { ticket }));
    },
    lose: () => {
      shut = { why: 'the connection is down' };
      actor.send({ type: 'connection.lost' });
    },
    restore: () => {
      shut = undefined;
      actor.send({ type: 'connection.restored' });
    },
  };
}

const postAfter = (silencesMs: number[], patienceMs: number) => senderAfter(silencesMs, patienceMs).post();
const outcomeOf = (posting) => posting.then(({ seq }) => seq).catch(({ code }) => code);

it('a post is sent again although a frozen node was given a minute for a large upload', async () => {
  expect(await postAfter([67_000, 12_000], ELECTIONS_MS)).toMatchObject({ seq: 7 });
});

it.each([
  ['after the time of elections', [5_000, 25_000], ELECTIONS_MS],
  ['if a second long attempt fails too', [67_000, 67_000], ELECTIONS_MS],
  ['after one attempt on a single server', [67_000], 0],
])('a post is given up %s', async (_, silencesMs, patienceMs) => {
  await expect(postAfter(silencesMs, patienceMs)).rejects.toMatchObject({ code: 'post.unanswered' });
  expect(silencesMs).toEqual([]);
});

it('a post that was cut off is sent again, also if the restarted mesh drops its first answer', async () => {
  const { post, lose, restore } = senderAfter([NEVER, 5_000], 0);
  const posting = post();
  lose();
  await nextTurn();
  restore();
  expect(await outcomeOf(posting)).toBe(7);
});

it('a post that loses its connection for the third time fails, and the next one is stored', async () => {
  const { post, lose, restore } = senderAfter([NEVER, NEVER, NEVER], 0);
  const posting = outcomeOf(post());
  for (let losses = 0; losses < 3; losses++) {
    lose();
    restore();
  }
  expect([await posting, await outcomeOf(post())]).toEqual(['post.unanswered', 7]);
});

it('on a cluster, a post that is made without a connection waits for the next node', async () => {
  const { post, lose, restore } = senderAfter([], ELECTIONS_MS);
  lose();
  const posting = post({ id: '' });
  await nextTurn();
  restore();
  expect(await outcomeOf(posting)).toBe(7);
});

it('posts without an id are not sent again, but those that were never sent outlast the reconnect', async () => {
  const { outbox, post, lose, restore } = senderAfter(Array(WINDOW.posts).fill(NEVER), 0);
  outbox.allow(Number.POSITIVE_INFINITY);
  const outcomes = Promise.all(Array.from({ length: WINDOW.posts + 2 }, () => outcomeOf(post({ id: '' }))));
  lose();
  await nextTurn();
  restore();
  expect(await outcomes).toEqual([...Array(WINDOW.posts).fill('post.unanswered'), 7, 7]);
});

it('without a connection a new post fails at once, and those that were cut off after 30 s', async () => {
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
  const { post, lose } = senderAfter([NEVER], 0);
  const ended = vi.fn();
  void outcomeOf(post()).then(ended);
  lose();
  expect(await outcomeOf(post())).toBe('post.unanswered');
  await vi.advanceTimersByTimeAsync(29_999);
  expect(ended).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(1);
  expect(ended).toHaveBeenCalledWith('post.unanswered');
});

it('a cancel that fails without a connection leaves the posts alone that it has passed', async () => {
  const { outbox, post, lose, restore } = senderAfter([], 0);
  outbox.allow(0);
  const paced = post();
  lose();
  expect(await outcomeOf(post({}, { mark: { uid: 'uid', cancelled: 1 } }))).toBe('post.unanswered');
  restore();
  outbox.allow(1);
  expect(await outcomeOf(paced)).toBe(7);
});

it.each([
  [0, 5_000],
  [2_000, 7_000],
  [12_000, 17_000],
])('a post with a bound of %d ms that is cut off fails after %d ms, and others wait on', async (waitMs, ms) => {
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
  const { post, lose, restore } = senderAfter([NEVER, NEVER], 0);
  const ended = vi.fn();
  void outcomeOf(post({}, { waitMs })).then(ended);
  const patient = post();
  lose();
  await vi.advanceTimersByTimeAsync(ms - 1);
  expect(ended).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(1);
  expect(ended).toHaveBeenCalledWith('post.unanswered');
  restore();
  expect(await outcomeOf(patient)).toBe(7);
});

it('a post that is paced beyond its bound waits on, but not for a lost connection', async () => {
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
  const { outbox, post, lose } = senderAfter([], 0);
  outbox.allow(0);
  const ended = vi.fn();
  void outcomeOf(post({}, { waitMs: 0 })).then(ended);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(ended).not.toHaveBeenCalled();
  lose();
  await vi.advanceTimersByTimeAsync(5_000);
  expect(ended).toHaveBeenCalledWith('post.unanswered');
});

it('on a cluster, a post is not retried beyond its own bound', async () => {
  expect(await outcomeOf(senderAfter([5_000], ELECTIONS_MS).post({}, { waitMs: 2_000 }))).toBe('post.unanswered');
});

it('its own bound also holds behind a call that is not ready', async () => {
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
  const { post, entrance } = senderAfter([], 0);
  const ahead = Promise.withResolvers();
  void entrance.enter({ channel: 'team.plan' }, () => ahead.promise);
  const outcomes = Promise.all([post({}, { waitMs: 2_000 }), post()].map(outcomeOf));
  await vi.advanceTimersByTimeAsync(7_000);
  ahead.resolve();
  expect(await outcomes).toEqual(['post.unanswered', 7]);
});

it('a call that has ended takes no place that would block its line', async () => {
  const { post, entrance } = senderAfter([], 0);
  const ended = await entrance.enter({ channel: undefined }, async (ticket) => ticket);
  ended.lineUp('team.plan');
  expect(await outcomeOf(post())).toBe(7);
});

it('a post that a nearly full store takes only without its found names is stored without them', async () => {
  const text = Array.from({ length: 100 }, (_, n) => `@name${n}`).join(' ');
  const { post } = senderAfter([], 0, text.length + 300);
  expect(await post({ text })).toMatchObject({ seq: 7, omittedNames: 100 });
});

/** For how long an unanswered post is sent again, on a simulated clock. */
import { TimeoutError } from '@nats-io/nats-core';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Outbox } from '../../../src/client/posting/outbox.ts';
import { post } from '../../../src/client/posting/posting.ts';
import { Tiers } from '../../../src/client/posting/tiers.ts';
import { streams } from '../../../src/domain/wire/subjects.ts';
import { ELECTIONS_MS } from '../../../src/services/nats/connection/elections.ts';

const MAX_PAYLOAD = 1024 * 1024;
const ACK = Buffer.from(JSON.stringify({ stream: streams('main').chat, seq: 7 }));

beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }));
afterEach(() => void vi.useRealTimers());

/** The first attempts time out after these times, and the next one is stored. */
function connectionWith(silencesMs: number[]) {
  let answer: (error: Error | null, message?: object) => void;
  return {
    info: { max_payload: MAX_PAYLOAD },
    closed: () => new Promise(() => {}),
    subscribe: (_subject: string, { callback }) => {
      answer = callback;
      return { unsubscribe: () => {} };
    },
    publish: () => {
      const silenceMs = silencesMs.shift();
      if (silenceMs === undefined) return answer(null, { data: ACK });
      vi.advanceTimersByTime(silenceMs);
      answer(new TimeoutError());
    },
  };
}

function postAfter(silencesMs: number[], patienceMs: number) {
  const connection = connectionWith(silencesMs);
  const sender = { space: 'main', principal: 'local.alice', name: 'alice', secret: 'secret', open: false };
  const broker = { connection, timeoutMs: 5_000, maxPayload: MAX_PAYLOAD, shut: () => undefined };
  const tiers = new Tiers({ lease: async () => ({ kind: 'ready' }), classOf: async () => 'durable' });
  const isClosing = () => false;
  const outbox = new Outbox({ daemon: { request: async () => ({ kind: 'silent' }) }, tell: () => {}, isClosing });
  return post({ ...sender, broker, tiers, outbox, patienceMs, isClosing }, { channel: 'team.plan', text: 'hello' });
}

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

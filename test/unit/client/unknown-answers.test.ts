/** A daemon that does not answer, or does not know yet. */
import { expect, it, vi } from 'vitest';
import { Jobs } from '../../../src/client/asking/jobs.ts';
import { Question } from '../../../src/client/asking/question.ts';
import { Patience } from '../../../src/client/patience.ts';
import { Plane3Error } from '../../../src/domain/errors/catalogue.ts';

const timeout = new Plane3Error('rail.silent', { op: 'findSent', rail: 'ctl.delivery', reason: 'timeout' });

/** Asks a question again that is pending, and has left the history. */
async function askAgain(openSeq, waitMs) {
  const noPosts = async () => ({ items: [], after: 9, isCut: false });
  const send = vi.fn(async () => ({ seq: 10 }));
  const add = (_channel, _id, listener) => {
    listener.bound();
    return () => {};
  };
  const asker = {
    principal: 'local.ann',
    link: { isUp: () => true },
    daemon: { epochs: { now: {}, mayBePast: () => false } },
    patience: new Patience(
      () => {},
      () => false,
    ),
    ignored: { tell: () => {} },
    listeners: { add },
    direct: { send },
    jobs: { openSeq },
    lookups: { state: async () => ({ state: 'parked' }), history: noPosts, pending: noPosts },
  };
  const question = new Question(asker, {
    id: 'q',
    named: true,
    channel: 'to.ann',
    address: { name: 'bob', channel: 'to.bob' },
    message: { id: 'q', parts: [] },
    options: {},
    waitMs,
    ticket: { end: () => {} },
  });
  const { value } = await question.run();
  return { value, posts: send.mock.calls.length, failure: question.failure };
}

it('a question is not posted again because the search for it has timed out', async () => {
  const openSeq = vi.fn(async () => 2).mockRejectedValueOnce(timeout);
  expect(await askAgain(openSeq, 60_000)).toEqual({ value: 'Parked', posts: 0 });
});

it('a question fails, and is not posted, if the search for it times out for the whole wait', async () => {
  expect(await askAgain(() => Promise.reject(timeout), 0)).toEqual({ value: 'Failed', posts: 0, failure: timeout });
});

it('the count of silent children gives up on a daemon that never knows, and passes its signal on', async () => {
  const ask = vi.fn(async () => ({}));
  const { signal } = new AbortController();
  const counting = new Jobs({ principal: 'local.ann', ask }).silentChildren({ key: 1 }, { signal });
  await expect(counting).rejects.toMatchObject({ code: 'rail.silent' });
  expect(ask.mock.calls).toEqual(Array(10).fill(['silentChildren', { key: 1 }, { signal }]));
});

import { expect, it, vi } from 'vitest';
import { Question } from '../../../src/client/asking/question.ts';
import { Epochs } from '../../../src/client/epochs.ts';
import { inFakeTime, useFakeTime } from '../../support/fake-time.ts';

it('a question hands its reply over for confirmation with the epoch in which it has learnt the sequence', async () => {
  useFakeTime();
  const epochs = new Epochs(() => ({}));
  epochs.heard(7);
  const from = { id: 'local.bob', name: 'bob' };
  const msg = { id: 're', replyTo: 'q', channel: 'to.ann', from, direct: { uid: 'u', reply: true }, parts: [] };
  const thread = async () => ({ items: [{ seq: 3, msg }], after: 3, isCut: false });
  const add = (_channel, _id, listener) => {
    listener.bound();
    return () => {};
  };
  const asker = {
    principal: 'local.ann',
    daemon: { epochs },
    listeners: { add, openCount: () => 1 },
    direct: { send: async () => ({ seq: 2 }) },
    lookups: { state: async () => ({ state: 'pending' }), history: thread, pending: thread },
    taken: { add: vi.fn() },
  };
  const address = { name: 'bob', channel: 'to.bob' };
  const call = { id: 'q', channel: 'to.ann', address, message: {}, options: {}, waitMs: 60_000, ticket: { end() {} } };
  await inFakeTime(new Question(asker, call).run());
  epochs.heard(8);
  expect(asker.taken.add.mock.calls).toEqual([[msg, { seq: 3, asked: 2, epoch: { value: 7 } }]]);
});

/** What a worker does with a job if a request about it fails: it waits if the error may pass, and otherwise goes on. */
import { expect, it } from 'vitest';
import { Patience } from '../../../src/client/patience.ts';
import { Entrance } from '../../../src/client/posting/entrance.ts';
import { Replies } from '../../../src/client/posting/replies.ts';
import { Job } from '../../../src/client/working/job.ts';
import { Outages } from '../../../src/client/working/outages.ts';
import { withDefaults } from '../../../src/client/working/rules.ts';
import { Plane3Error } from '../../../src/domain/errors/catalogue.ts';

const refusal = (code) => new Plane3Error('rail.refused', { op: 'readThreads', reason: 'no', code });
const LASTING = refusal('rail.not-readable');
const PASSING = refusal('rail.too-many-reads');
const { signal } = new AbortController();
const nothing = () => {};

const message = { id: 'job', ts: 1, channel: 'to.bob', from: { id: 'local.ann' }, parts: [], direct: { uid: 'u' } };
const post = { message, channel: 'to.bob', seq: 1, attempt: 1, isEarlier: true, isPending: async () => true };
const silentRun = { ended: Promise.resolve({ type: 'run.succeeded' }), result: nothing };

/** A job without output, which was posted before its worker started. `failing` has the error of each step that fails. */
function jobWith(failing) {
  const request = (name, answer) => () => (failing[name] ? Promise.reject(failing[name]) : Promise.resolve(answer));
  const parts = {
    principal: 'local.bob',
    member: { actor: 'bob' },
    daemon: { epochs: { now: {} } },
    link: { isShutOut: false },
    receiver: { epochOf: nothing },
    // A job that is not released reports a stall after a minute, when a later test may run in this process.
    journal: { tell: nothing },
    reporter: { note: nothing, stalled: nothing, resumed: nothing },
    entrance: new Entrance({ mustBeOpen: nothing, isOffline: () => false }),
    patience: new Patience(nothing, () => false),
    addresses: { isDirectAgent: async () => true },
    lookups: { history: request('search', { items: [], after: 1 }) },
    direct: {
      replyChannel: async () => 'to.ann',
      markOfReceived: ({ direct }) => direct,
      composeReply: (_, { id }) => {
        if (failing.compose) throw failing.compose;
        return { message: { id, channel: 'to.ann' } };
      },
      sendReply: request('notice', {}),
    },
  };
  const replies = new Replies(parts);
  const ports = {
    client: { ...parts, replies },
    runner: { replies: true, start: () => silentRun },
    rules: withDefaults({}),
    listener: { stalled: nothing },
    outages: new Outages(nothing),
    deadline: signal,
    judged: nothing,
  };
  return { job: new Job(ports, post, { replies: 0 }), replies };
}

it('a job is run if the search for an earlier reply is refused for good', async () => {
  expect(await jobWith({ search: LASTING }).job.check(0)).toMatchObject({ type: 'post.due' });
});

it('a job is neither run nor confirmed while the search for an earlier reply may still succeed', async () => {
  expect(await jobWith({ search: PASSING }).job.check(0)).toEqual({ type: 'mesh.stalled' });
});

it.each(['search', 'notice'])(
  'a job without output waits for its %s, unless that is refused for good',
  async (name) => {
    const replyAfter = async (error) => {
      const { job } = jobWith({ [name]: error });
      await job.run(1, signal);
      return job.reply();
    };
    expect(await replyAfter(PASSING)).toEqual({ type: 'mesh.stalled' });
    expect(await replyAfter(LASTING)).toEqual({ type: 'reply.settled' });
  },
);

it('parking fails while its notice may still be sent, and goes on without a notice that is refused for good', async () => {
  const tell = (error) => jobWith({ notice: error }).replies.tellParked(post, {});
  await expect(tell(PASSING)).rejects.toBe(PASSING);
  expect([await tell(LASTING), await tell(undefined)]).toEqual([false, true]);
});

it('a job whose notice cannot be built is finished or parked without one', async () => {
  const compose = new Plane3Error('post.malformed', { channel: 'to.ann', reason: 'it is invalid' });
  const { job, replies } = jobWith({ compose });
  await job.run(1, signal);
  expect(await job.reply()).toEqual({ type: 'reply.settled' });
  expect(await replies.tellParked(post, {})).toBe(false);
});

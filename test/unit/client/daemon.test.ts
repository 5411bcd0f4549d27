/** Requests to a daemon that lacks an operation, or some of its arguments. */
import { expect, it } from 'vitest';
import { Daemon } from '../../../src/client/daemon.ts';

function daemonWithout(lacking: string[], message = 'no') {
  const sent = [];
  const callbacks = new Map();
  const connection = {
    closed: () => new Promise(() => {}),
    subscribe: (reply, { callback }) => callbacks.set(reply, callback) && { unsubscribe() {} },
    publish: (_, body, { reply }) => {
      const { op, args } = JSON.parse(body);
      sent.push(args);
      const ofArgs = lacking.some((name) => name in args) ? 'rail.bad-args' : 'understood';
      const error = { code: lacking.includes(op) ? 'rail.unknown-op' : ofArgs, message };
      callbacks.get(reply)(null, { data: Buffer.from(JSON.stringify({ ok: false, error })) });
    },
  };
  const link = { broker: { connection, timeoutMs: 60_000, shut() {} } };
  const daemon = new Daemon({ link, space: 'main', principal: 'local.ann', mustBeOpen() {} });
  return { sent, refusalOf: (op, args) => daemon.ask(op, args).catch(({ facts }) => facts) };
}

it.each([
  ['peekPending', {}, 'peekPending', 'rail.unknown-op', '0.3.0'],
  ['peekPending', { keys: true }, 'peekPending', 'rail.unknown-op', '0.10.0'],
  ['readHistory', { channel: 'team.>', ids: undefined }, 'channel', 'rail.bad-args', '0.10.0'],
  ['readHistory', { channel: 'team', ids: ['a'] }, 'ids', 'rail.bad-args', '0.11.0'],
  ['listRequests', { limit: 1, to: 'local.bob' }, 'to', 'rail.bad-args', '0.13.0'],
])('%s with %j names the release that it needs', async (op, args, lacking, code, release) => {
  const reason = `the daemon is of an earlier release, so upgrade it: that needs ${release} or later`;
  expect(await daemonWithout([lacking]).refusalOf(op, args)).toEqual({ op, code, reason });
});

it.each([
  ['readHistory', { channel: 'team', limit: 0 }, 'limit: too small'],
  ['readHistory', { channel: 'team' }, 'request: 99999 bytes, more than the limit'],
  ['postRecipients', { channel: 'team', seq: 1 }, 'seq 1 is no post of local.ann'],
])('the refusal of %s with %j is not put down to age: %s', async (op, args, reason) => {
  expect(await daemonWithout(['channel'], reason).refusalOf(op, args)).toMatchObject({ reason });
});

it.each([
  ['channelMembers', {}, { channel: 'team' }],
  ['parkPost', { copySeq: 1, seq: 1, reason: 'why' }, { silentChildren: [] }],
  ['peekAddressed', { limit: 1 }, { holder: 'a', replyTo: 'b' }],
  ['readHistory', { channel: 'to.bob' }, { bothSides: true }],
])('%s falls back to %j, and the next daemon is asked in full', async (op, known, later) => {
  const lacking = Object.keys(later);
  const { sent, refusalOf } = daemonWithout(lacking);
  expect(await refusalOf(op, { ...known, ...later })).toMatchObject({ code: 'understood' });
  expect(sent.at(-1)).toEqual(known);
  lacking.length = 0;
  await refusalOf(op, { ...known, ...later });
  expect(sent.at(-1)).toEqual({ ...known, ...later });
});

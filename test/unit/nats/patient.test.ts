import { NoRespondersError, TimeoutError } from '@nats-io/nats-core';
import { afterEach, expect, it, vi } from 'vitest';
import { Plane3Error } from '../../../src/domain/errors/catalogue.ts';
import { patient } from '../../../src/services/nats/connection/patient.ts';

const reply = (json) => ({ data: Buffer.from(JSON.stringify(json)) });
const refusal = (code) => reply({ error: { err_code: code } });
const unplaced = (why) => reply({ error: { err_code: 10005, description: `no suitable peers for placement, ${why}` } });
const [silence, nobody, leaderless] = [new TimeoutError(), new NoRespondersError('x'), reply({ cluster: {} })];
const INFO = '$JS.API.STREAM.INFO.CHAT_main';
const PRESENCE = 'KV_cotal_presence_main';

/** Sends one request to a broker that answers with `script`, and then well. Returns the time limit of each attempt. */
async function attempts(subject, script, { info = { cluster: 'c' }, check, isClosed = () => false } = {}) {
  const limits = [];
  const request = async (_subject, _data, { timeout }) => {
    const answer = script[limits.push(timeout) - 1] ?? reply({});
    if (answer instanceof Error) throw answer;
    return answer;
  };
  await patient({ info, request, isClosed }, check)
    .request(subject, '', { timeout: 60_000 })
    .catch((error) => {
      if (!script.includes(error)) throw error;
    });
  return limits;
}
afterEach(() => vi.restoreAllMocks());

it.each([
  [INFO, [silence, nobody, leaderless, refusal(10008)]],
  ['$JS.API.CONSUMER.INFO.CHAT_main.fanout', [refusal(10039), refusal(10119), leaderless]],
  ['$JS.API.CONSUMER.CREATE.CHAT_main.fanout', [silence]],
  ['$JS.API.STREAM.UPDATE.CHAT_main', [silence]],
  ['$JS.API.STREAM.MSG.DELETE.CHAT_main', [silence]],
  ['$JS.API.DIRECT.GET.CHAT_main', [silence, nobody]],
  ['$JS.API.STREAM.RESTORE.CHAT_main', [refusal(10008)]],
  ['$KV.bucket.key', [nobody]],
  [`$JS.API.STREAM.INFO.${PRESENCE}`, [refusal(10008)]],
  [`$JS.API.STREAM.CREATE.${PRESENCE}`, [silence]],
])('%s is sent again until an election is over', async (subject, script) => {
  expect(await attempts(subject, script)).toHaveLength(script.length + 1);
});

it.each(['CREATE', 'RESTORE'])(
  'a stream’s %s is sent again until the leader has heard from all nodes',
  async (verb) => {
    const script = [unplaced('peer offline'), unplaced('peer offline')];
    expect(await attempts(`$JS.API.STREAM.${verb}.CHAT_main`, script)).toHaveLength(3);
  },
);

it.each([
  ['a write that may have been stored', '$KV.bucket.key', silence],
  ['a snapshot that may be on its way', '$JS.API.STREAM.SNAPSHOT.CHAT_main', silence],
  ['a request to a daemon that does not run', 'cotal.main.ctl.delivery', nobody],
  ['a final refusal', INFO, refusal(10059)],
  ['a stream for which the nodes have no room', '$JS.API.STREAM.CREATE.CHAT_main', unplaced('insufficient storage')],
  ['a stored message that looks like a refusal', '$JS.API.DIRECT.GET.CHAT_main', refusal(10008)],
  ['presence without a leader', `$JS.API.STREAM.UPDATE.${PRESENCE}`, silence],
])('%s is not repeated', async (_, subject, answer) => {
  expect(await attempts(subject, [answer])).toHaveLength(1);
});

it('nothing is repeated on a single server, or on a closed connection', async () => {
  expect(await attempts(INFO, [silence], { info: {} })).toEqual([60_000]);
  expect(await attempts(INFO, [silence], { isClosed: () => true })).toHaveLength(1);
});

it('only a request that can be repeated gets a shorter time limit', async () => {
  expect(await attempts(INFO, [])).toEqual([3_000]);
  expect(await attempts('$JS.API.STREAM.RESTORE.CHAT_main', [])).toEqual([60_000]);
});

it('a slow broker gets more time with each attempt, and 30 s in all', async () => {
  const limits = [];
  vi.spyOn(performance, 'now').mockImplementation(() => limits.reduce((sum, each) => sum + each, 0));
  const request = async (_subject, _data, { timeout }) => {
    limits.push(timeout);
    throw silence;
  };
  await expect(patient({ info: { cluster: 'c' }, request, isClosed: () => false }).request(INFO)).rejects.toBe(silence);
  expect(limits).toEqual([3_000, 6_000, 9_000, 12_000]);
});

it('the nodes are asked only after a failure, and without a majority the request is given up', async () => {
  const check = () => Promise.reject(new Plane3Error('cluster.unready', { reason: 'no majority' }));
  expect(await attempts(INFO, [], { check })).toHaveLength(1);
  await expect(attempts(INFO, [silence], { check })).rejects.toMatchObject({ code: 'cluster.unready' });
});

/** What settings of the manager do, in simulated time. */
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { readManagerNumbers } from '../../../src/domain/config.ts';
import { ledgerSchema } from '../../../src/domain/manager/auth-rows.ts';
import { markRevoked } from '../../../src/manager/bind-family.ts';
import { evictFamily, evictHolders, managerPorts } from '../../../src/manager/embed.ts';
import { connectOnce } from '../../../src/services/nats/connection/connect.ts';
import { scriptedBroker } from '../../support/scripted-broker.ts';

const FREEZE = { endpoint: 'manager', instance: 'one', opId: 'op1', freezeToken: '7' };

afterEach(() => void vi.useRealTimers());

/** Ports over a broker that answers no request. From now on, time is simulated and begins at 0. */
async function portsWith(env: Record<string, string>) {
  const broker = await scriptedBroker();
  const dial = { url: broker.url, name: 'manager', timeoutMs: 60_000 };
  const connection = await connectOnce(dial);
  onTestFinished(() => connection.close().finally(() => broker.close()));
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  return managerPorts({
    space: 'main',
    principal: 'local.manager',
    connection: () => connection,
    dial: () => dial,
    revoke: async () => ({ type: 'revoked' }),
    numbers: readManagerNumbers(env),
  });
}

it('the manager gives up a request that the broker does not answer after COTAL_MANAGER_EFFECT_TIMEOUT_MS', async () => {
  const { rows } = await portsWith({ COTAL_MANAGER_EFFECT_TIMEOUT_MS: '700' });
  const read = rows.read({ key: 'row', schema: ledgerSchema }).then(({ type }) => [type, performance.now()]);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(await read).toEqual(['store.unanswered', 700]);
});

it('the manager revokes at most COTAL_MANAGER_REVOKE_AT_ONCE credentials at a time', async () => {
  const ports = await portsWith({ COTAL_MANAGER_REVOKE_AT_ONCE: '2' });
  const begun: number[] = [];
  vi.spyOn(ports.rows, 'read').mockImplementation(() => {
    begun.push(performance.now());
    return new Promise((answer) => setTimeout(answer, 10, { type: 'absent', revision: 0 }));
  });
  const marked = markRevoked(ports, FREEZE, ['UA', 'UB', 'UC', 'UD', 'UE']);
  await vi.advanceTimersByTimeAsync(10_000);
  expect([await marked, begun]).toEqual([undefined, [0, 0, 10, 10, 20]]);
});

it.each([
  ['an eviction', 'read', evictHolders],
  ['a revocation', 'keys', evictFamily],
] as const)('%s that the store does not answer asks again after COTAL_MANAGER_ASK_AGAIN_MS', async (_, verb, run) => {
  const ports = await portsWith({ COTAL_MANAGER_ASK_AGAIN_MS: '700' });
  const asked: number[] = [];
  vi.spyOn(ports.rows, verb).mockImplementation(async () =>
    asked.push(performance.now()) < 3 ? { type: 'store.unanswered' } : { type: 'store.refused', reason: 'enough' },
  );
  const ended = run(ports, { ...FREEZE, holders: ['local.ann'] });
  await vi.advanceTimersByTimeAsync(10_000);
  await ended;
  expect(asked).toEqual([0, 700, 1_400]);
});

it('the line to the daemon pings every COTAL_MANAGER_PING_INTERVAL_MS, and is closed after COTAL_MANAGER_MAX_PING_OUT', async () => {
  const broker = await scriptedBroker();
  onTestFinished(() => broker.close());
  const ports = managerPorts({
    space: 'main',
    principal: 'local.manager',
    connection: () => expect.fail('the line has a connection of its own'),
    dial: () => ({ url: broker.url, name: 'manager', timeoutMs: 60_000 }),
    revoke: async () => ({ type: 'revoked' }),
    numbers: readManagerNumbers({ COTAL_MANAGER_PING_INTERVAL_MS: '60000', COTAL_MANAGER_MAX_PING_OUT: '5' }),
  });
  onTestFinished(() => ports.close());
  broker.answers(false);
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  const attempt = { op: 'reloadStoreIdentity', args: {}, waitMs: 3_600_000, attemptMs: 3_600_000 };
  const ended = ports.line.ask(attempt, new AbortController().signal).then(({ type }) => [type, performance.now()]);
  while (!broker.lines.some((line) => line.includes('PUB '))) await new Promise(setImmediate);
  await vi.advanceTimersByTimeAsync(360_000);
  expect(await ended).toEqual(['rail.silent', 360_000]);
});

/** What settings of the daemon do, in simulated time. */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { readNumbers } from '../../../src/domain/config.ts';
import { bindDaemon, createDaemon } from '../../../src/main.ts';
import { credsText, newPair } from '../../../src/services/credential.ts';
import { Start } from '../../../src/services/daemon/start.ts';
import { mint } from '../../../src/services/local/keys/mint.ts';
import { systemClock } from '../../../src/services/local/processes/clock.ts';
import { Scan } from '../../../src/services/reader/recovery/scan.ts';
import { bench, memberNamed } from '../../support/period.ts';
import { arrived } from '../../support/world/alone.ts';
import { MemoryDaemon } from '../../support/world/daemon.ts';
import { WorldTime } from '../../support/world/time.ts';

async function startAgainst(server: Server, dialMs: number): Promise<Start> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const keys = {
    operator: { system: newPair('account') },
    space: { account: newPair('account'), signing: newPair('account'), revoked: {} },
  };
  const credential = await mint(keys, { profile: { profile: 'delivery', space: 'main' }, name: 'local.delivery' });
  const start = new Start({
    space: 'main',
    server: `nats://127.0.0.1:${(server.address() as AddressInfo).port}`,
    store: { identity: () => ({ kind: 'injected', coordinate: 'test' }), read: async () => credsText(credential) },
    numbers: readNumbers({ COTAL_DELIVERY_DIAL_TIMEOUT_MS: String(dialMs) }),
    clock: systemClock,
  });
  await start.readCredential();
  await start.findBroker();
  return start;
}

it('a broker with a token, which hangs up on a long credential, is start.unreachable and has no operator', async () => {
  const info = { server_id: 'a', version: '2.99.0', jetstream: true, auth_required: true, max_payload: 1 };
  const broker = createServer((socket) => {
    socket.on('error', () => {}).once('data', () => socket.resetAndDestroy());
    socket.write(`INFO ${JSON.stringify(info)}\r\n`);
  });
  const start = await startAgainst(broker, 30_000);
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  await expect(start.reachBroker()).rejects.toMatchObject({
    code: 'start.unreachable',
    message: expect.stringContaining('has no operator'),
    help: expect.stringContaining('starts its own'),
  });
});

it('a starting daemon gives up on a broker that never greets after COTAL_DELIVERY_DIAL_TIMEOUT_MS', async () => {
  const silent = createServer();
  const start = await startAgainst(silent, 700);

  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const failed = start.reachBroker().catch((error: unknown) => [error, performance.now()]);
  const [socket] = await once(silent, 'connection');
  onTestFinished(() => void socket.destroy());
  await vi.advanceTimersByTimeAsync(700);
  expect(await failed).toMatchObject([{ code: 'start.unreachable' }, 700]);
});

/** Starts a daemon that finds one entry for each of these members. None of them has a permissions row. */
async function startedWith(env: Record<string, string>, names: string[]) {
  const time = new WorldTime();
  const { broker, period, entry } = bench();
  const before = await period();
  await before.entryWriter.store(names.map((name) => entry(memberNamed(name), { channel: 'ops', seq: 1, id: 'p1' })));
  before.close();
  const daemon = new MemoryDaemon({ broker, time, incarnation: 'one', numbers: readNumbers(env) });
  onTestFinished(() => daemon.kill());
  daemon.start();
  await arrived();
  return { daemon, time };
}

it('a daemon gives up on a member without permissions after COTAL_DELIVERY_GIVE_UP_RETRIES retries', async () => {
  const env = { COTAL_DELIVERY_GIVE_UP_RETRIES: '2', COTAL_DELIVERY_GIVE_UP_SPACING_MS: '700' };
  const { daemon, time } = await startedWith(env, ['ann']);
  for (let retry = 0; retry < 2; retry++) {
    expect(daemon.journal.told('lane.given-up')).toEqual([]);
    time.advance(700);
    await arrived();
  }
  expect(daemon.journal.told('lane.given-up')).toMatchObject([{ attempts: 3 }]);
});

it('a starting daemon reads the store in rounds of at most COTAL_DELIVERY_INVENTORY_ROOM messages', async () => {
  const read = vi.spyOn(Scan.prototype, 'read');
  onTestFinished(() => read.mockRestore());
  const env = { COTAL_DELIVERY_INVENTORY_FROM: '1', COTAL_DELIVERY_INVENTORY_ROOM: '2' };
  await startedWith(env, ['ann', 'bob', 'cyd', 'dan', 'eve']);
  expect(read.mock.calls.map(([members]) => members.length)).toEqual([2, 2, 1]);
});

it.each(Object.entries({ createDaemon, bindDaemon }))(
  '%s refuses a quota at which a member would miss its posts',
  (_, create) => {
    const withQuota = (quota) => () =>
      create({ space: 'main', journal: { tell() {} }, signals: false, env: {}, quota });
    for (const quota of [-1, 0, 0.5, Number.NaN, '', 'none', false])
      expect(withQuota(quota), `${quota}`).toThrow('"quota" must be a number of at least 1');
    for (const quota of [1, 2.5, '20', 20n, Number.POSITIVE_INFINITY, null, undefined])
      expect(withQuota(quota), `${quota}`).not.toThrow();
  },
);

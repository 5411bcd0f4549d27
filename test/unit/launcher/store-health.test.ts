import { describe, expect, it } from 'vitest';
import { MANAGER_TTL_MS } from '../../../src/domain/wire/layout.ts';
import { replicasFact } from '../../../src/launcher/doctor/cluster-facts.ts';
import { leaseFact } from '../../../src/launcher/doctor/lease-fact.ts';
import { readNodes } from '../../../src/services/nats/system/nodes.ts';
import { askStoreHealth, readHealth } from '../../../src/services/nats/system/store-health.ts';

/** As nats-server 2.15.1 answers. */
const error = {
  type: 'STREAM',
  account: 'A',
  stream: 'CHAT_main',
  error:
    "JetStream stream 'A > CHAT_main' write error: write /s/jetstream/A/streams/CHAT_main/msgs/1.blk: no space left on device",
};
const reply = (data: object, server: object = {}) => ({ server: server, data });
const OK = { status: 'ok', status_code: 200 };

describe('the health of a store', () => {
  it('the store is reported as healthy when the broker says ok and is new enough to report write errors', () => {
    expect(readHealth(reply(OK))).toEqual({ kind: 'told', stopped: [] });
  });

  it.each([
    ['reported as healthy when the broker is too busy for the first health request and says ok to the next', 1, 'told'],
    ['reported with unknown health when the broker is too busy for every health request', 99, 'unknown'],
  ])('the store is %s', async (_what, skips, kind) => {
    const errors = [{ type: 'CONNECTION', error: 'failed to be ready for connections after 1ms: ' }];
    let asked = 0;
    const requestMany = async () => {
      const data = asked++ < skips ? { status: 'error', errors } : OK;
      return [{ data: Buffer.from(JSON.stringify(reply(data))) }];
    };
    const connection = { requestMany } as never;
    expect(await askStoreHealth({ connection, account: 'A', timeoutMs: 1_000 })).toMatchObject({ kind });
  });

  it('the store health check names each stopped stream with its system error, on clusters too', () => {
    const stopped = [{ store: 'CHAT_main', why: 'no space left on device' }];
    for (const server of [{}, { cluster: 'c' }]) {
      expect(readHealth(reply({ status: 'error', errors: [error] }, server))).toEqual({ kind: 'told', stopped });
    }
  });

  it('the store health check passes for a replica that is catching up, but fails for an offline or leaderless one', () => {
    const behind = { ...error, error: "JetStream stream 'A > CHAT_main' is not current: stream catching up" };
    expect(readHealth(reply({ status: 'error', errors: [behind] }, { cluster: 'c' }))).toEqual({
      kind: 'told',
      stopped: [],
    });
    const replicas = [{ name: 'b', current: false }];
    const data = {
      config: {},
      meta_cluster: { leader: 'a', cluster_size: 2 },
      account_details: [{ stream_detail: [{ name: 'CHAT_main', cluster: { leader: 'a', replicas } }] }],
    };
    const seenBy = (...names: string[]) =>
      replicasFact(readNodes(names.map((name) => reply(data, { name, id: name }))));
    expect(seenBy('a', 'b')).toMatchObject({ ok: true, words: expect.stringContaining('1 catching up on b') });
    expect(seenBy('a')).toMatchObject({ ok: false, words: expect.stringContaining('1 offline on b') });
    expect(seenBy('b')).toMatchObject({ ok: false, words: expect.stringContaining('1 without a leader') });
  });

  it.each([
    [
      'the account has no JetStream store yet',
      reply({ status: 'error', errors: [{ type: 'ACCOUNT', account: 'A', error: 'JetStream account "A" not found' }] }),
    ],
    [
      'the broker reports an error that concerns no stream',
      reply({ status: 'unavailable', error: 'JetStream is not current' }),
    ],
    ['the broker’s answer has an unexpected format', { error: { code: 400 } }],
    ['the broker does not answer', undefined],
  ])('the store’s health is reported as unknown when %s', (_, answer) => {
    expect(readHealth(answer).kind).toBe('unknown');
  });
});

describe('the health check of a lease', () => {
  const held = (ageMs: number) =>
    ({ kind: 'held', holder: 'local.manager', incarnation: 'i', ready: true, ageMs }) as const;

  it('the manager’s lease is reported as "unknown", not as held, when its last renewal is older than its TTL', () => {
    expect(leaseFact('manager.lease', held(MANAGER_TTL_MS), MANAGER_TTL_MS).ok).toBe(true);
    const { ok, words } = leaseFact('manager.lease', held(MANAGER_TTL_MS + 1), MANAGER_TTL_MS);
    expect([ok, words]).toEqual([null, 'unknown: the lease of local.manager was renewed 10 s ago, but it lasts 10 s']);
  });
});

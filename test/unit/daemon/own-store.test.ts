import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { guardedStore } from '../../../src/services/daemon/own-store.ts';

beforeEach(() => vi.useFakeTimers());
afterEach(() => vi.useRealTimers());

const storeThatTakes = (ms: number) => {
  const answer = () => new Promise((resolve) => setTimeout(resolve, ms, 'text'));
  return guardedStore({ identity: () => ({ kind: 'injected', coordinate: 'vault' }), read: answer, write: answer });
};

it.each(['read', 'write'])(
  'a %s that a secret store does not answer fails after 30 s, and names the store',
  async (call) => {
    const failed = storeThatTakes(3_600_000)
      [call]('delivery', 'text')
      .catch((error) => error);
    await vi.advanceTimersByTimeAsync(30_000);
    expect(await Promise.race([failed, 'still waiting'])).toMatchObject({
      code: 'secrets.failed',
      message: expect.stringMatching(`vault.* could not ${call} delivery: it did not answer within 30 s`),
    });
  },
);

it('a slow answer of a secret store counts, and leaves no timer behind', async () => {
  const read = storeThatTakes(29_000).read('delivery');
  await vi.advanceTimersByTimeAsync(29_000);
  expect(await read).toBe('text');
  expect(vi.getTimerCount()).toBe(0);
});

/** The error of a store whose client quotes the coordinate, as it is and as JSON. */
function failureAt(coordinate: string) {
  const read = () => Promise.reject(new Error(`no route to ${coordinate} (${JSON.stringify(coordinate)} )`));
  return guardedStore({ identity: () => ({ kind: 'injected', coordinate }), read })
    .read('delivery')
    .catch(({ message }) => message);
}

it.each([
  'host=db user=shop password=hunter2',
  "host=db password='hunter2 and hunter3'",
  'host=db password=a@hunter2',
  'host: db\npassword: hunter2',
  '/usr/bin/redis-cli -h cache -a hunter2',
  'Server=db;Uid=shop;Pwd=hunter2;',
  'cache:6380,password=hunter2,ssl=True',
  '{"host":"db","password":"hunter2"}',
  'db:5432:shop:shop:hunter2',
  'shop:2hunter',
  'shop:hunter2@tcp(db:3306)/shop',
  'jdbc:oracle:thin:shop/hunter2@db:1521/x',
  'jdbc:db2://db:50000/shop:password=hunter2;',
  'sqlserver://db:1433;user=shop;password=hunter2',
  'sqlserver://db;password=a@hunter2',
  'postgres://shop:hunter2/hunter3@db/x',
  'postgres://shop:hunter2?hunter3@db/x',
  'redis://cache auth hunter2',
  'https://vault/x#a@hunter2',
])('the coordinate %j is hidden whole, also where the client quotes it', async (coordinate) => {
  expect(await failureAt(coordinate)).toBe('the secret store *** could not read delivery: no route to *** ("***" )');
});

it.each([
  ['shop-secrets', 'shop-secrets'],
  ['vault/läden/main', 'vault/läden/main'],
  ['/run/secrets/my shop', '/run/secrets/my shop'],
  ['cache.internal:6379', 'cache.internal:6379'],
  ['redis://[::1]:6379/0', 'redis://[::1]:6379/0'],
  ['redis://:hunter2!@cache:6379/0', 'redis://***@cache:6379/0'],
  ['postgres://db/shop?password=hunter2', 'postgres://db/shop?***'],
  ['postgres://db/shop?password=a@hunter2', 'postgres://***'],
])('the coordinate %j is shown as %j', async (coordinate, shown) => {
  const message = await failureAt(coordinate);
  expect(message).toContain(`the secret store ${shown} could not read delivery: no route to ${shown}`);
  expect(message).not.toContain('hunter');
});

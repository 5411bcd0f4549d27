/** The first reads of commands, against a broker that leaves one request unanswered. */
import { expect, it } from 'vitest';
import { currentLifecycle } from '../../../src/manager/retire.ts';
import { frontierOf } from '../../../src/services/storage/scan.ts';

const [cluster, single] = [{ info: { cluster: 'c' } }, { info: {} }];

function afterSilence(silence, answer) {
  let asked = 0;
  return async () => (asked++ === 0 ? silence : answer);
}

it('usage and purge read the store again during an election, and fail at once on a single server', async () => {
  const info = { kind: 'reply', value: { state: { last_seq: 7 }, config: {} } };
  const on = (connection) => ({ connection, api: afterSilence({ kind: 'silent', why: 'timeout' }, info) });
  expect(await frontierOf(on(cluster), 'main')).toEqual({ chat: 7, inbox: 7, dlv: 7 });
  await expect(frontierOf(on(single), 'main')).rejects.toMatchObject({ code: 'store.unanswered' });
});

it('a retirement reads the lifecycle again during an election, and fails at once on a single server', async () => {
  const on = (connection) => ({
    connection: () => connection,
    rows: { read: afterSilence({ type: 'store.unanswered' }, { type: 'found', row: { state: 'active' } }) },
  });
  expect(await currentLifecycle(on(cluster), 'local.bob')).toEqual({ state: 'active' });
  await expect(currentLifecycle(on(single), 'local.bob')).rejects.toMatchObject({ code: 'agent.not-retired' });
});

import { NoRespondersError, TimeoutError } from '@nats-io/nats-core';
import { expect, it, vi } from 'vitest';
import { loadSnapshot } from '../../../src/services/nats/streams/snapshots.ts';

const chunk = Uint8Array.of(1);

it.each([
  ['again after a "no responders" error', new NoRespondersError('to'), 'fulfilled', [chunk, chunk, '']],
  ['only once if it may have arrived', new TimeoutError(), 'rejected', [chunk]],
])('a restore sends a snapshot chunk to a cluster %s', async (_, error, status, sent) => {
  const answer = { string: () => '{"deliver_subject":"to"}' };
  const request = vi.fn().mockResolvedValueOnce(answer).mockRejectedValueOnce(error).mockResolvedValue(answer);
  const snapshot = { config: { name: 'S' }, state: { messages: 1, last_seq: 1 } };
  const loading = loadSnapshot({ request, info: { cluster: 'c' } } as never, snapshot, [chunk]);
  expect(await Promise.allSettled([loading])).toMatchObject([{ status }]);
  expect(request.mock.calls.slice(1).map(([, body]) => body)).toEqual(sent);
});

/** What the daemon keeps for an agent's requests stays within its bound in bytes, whatever the agent sends. */
import { expect, it } from 'vitest';
import { replyPrefix } from '../../../src/domain/wire/subjects.ts';
import { natsRails } from '../../../src/services/nats/rails/rails.ts';
import { PendingCache } from '../../../src/services/pending/pending-cache.ts';
import { RequestLimit } from '../../../src/services/requests/request-limit.ts';
import { trackClient } from '../../../src/services/requests/track-client.ts';
import { Tally } from '../../../src/services/tally.ts';
import { collectGarbage } from '../../support/garbage.ts';
import { ManualClock } from '../../support/memory/clock.ts';

function heapBytes() {
  collectGarbage();
  return process.memoryUsage().heapUsed;
}

it.each(['readThreads', 'durableJoin'])('a waiting %s is not kept as the many objects of its JSON', async (op) => {
  const [tally, callbacks, taken, end] = [new Tally(), [], [], Promise.withResolvers()];
  const subscribe = (_, { callback }) => {
    callbacks.push(callback);
    return { closed: end.promise };
  };
  const broker = { connection: { subscribe, flush: async () => {} } };
  const limit = new RequestLimit({ tally, clock: new ManualClock() });
  const demand = { isBounded: () => false, noteClient: () => false };
  natsRails({ broker, space: 'main', tally }).serve({
    bound: () => {},
    request: (request) => taken.push(limit.take(request, () => trackClient({ demand }, request, () => end.promise))),
  });
  const [count, subject] = [50, 'cotal.main.ctl.delivery.local.eve'];
  const data = Buffer.from(JSON.stringify({ op, more: Array(21_000).fill({}) }));
  const before = heapBytes();
  for (let n = 0; n < count; n++) callbacks[0](null, { subject, reply: `${replyPrefix(subject)}${n}`, data });
  expect(heapBytes() - before).toBeLessThan(2 * count * data.length);
  end.resolve();
  expect(await Promise.all(taken)).toHaveLength(count);
});

it('lifecycles that a sender makes up count against the bound of the known posts', () => {
  const index = new PendingCache({ clock: new ManualClock() });
  index.known('first').set(1, { at: 1, channel: 'to.bob' });
  expect(index.known('first').get(1)).toBeDefined();
  for (let n = 0; n < 100_000; n++) index.known(`local.eve.${n}`);
  expect(index.known('first').get(1)).toBeUndefined();
});

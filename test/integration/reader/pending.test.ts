import { expect, it } from 'vitest';
import { deliverySuite } from '../../support/delivery/suite.ts';
import { until } from '../../support/until.ts';

const suite = deliverySuite({ daemonQuota: 5, env: { COTAL_DELIVERY_REMOVAL_DELAY_MS: '600000' } });

it('a confirmed post stops counting as pending and against the quota even before its entry is deleted', async () => {
  const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob')];
  await bob.join('team');
  for (let n = 0; n < 5; n++) await alice.post('team');
  const { tally } = suite.running.daemon;
  await until(() => tally.get('copies.handed-off') === 5, suite.running.state);
  await bob.read(3, 30_000);
  await until(() => tally.get('copies.settled', 'confirmed') === 3, suite.running.state);
  expect(await bob.asked('pendingCount', {})).toMatchObject({ pending: 2, handedOff: 2 });
  await alice.post('team');
  await until(() => tally.get('posts.settled') === 6, suite.running.state);
  expect(tally.get('copies.stored')).toBe(6);
});

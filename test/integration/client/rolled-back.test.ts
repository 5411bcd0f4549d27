/** The broker comes back with an older copy of its store, so a copy's sequence names another post. No epoch tells that. */
import { cpSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { fixtureOfEachTest, joinDurably } from '../../support/agents.ts';
import { until } from '../../support/until.ts';

const fixture = fixtureOfEachTest();

async function restart(meanwhile: () => void): Promise<void> {
  await fixture.unserve();
  await fixture.mesh.stopBroker();
  meanwhile();
  await fixture.mesh.startBroker();
  await fixture.serve();
}

it('a confirmation from before does not confirm the post that another reader holds now', async () => {
  const [store, saved] = [join(fixture.mesh.root, '.cotal/broker/store'), join(fixture.mesh.root, 'saved')];
  const [ann, bob] = [await fixture.add('ann'), await fixture.add('bob')];
  await fixture.serve();
  const joining = await fixture.connect(bob);
  await joinDurably(joining, 'team.plan').then(() => joining.close());
  const holdLast = async (...channels: string[]) => {
    const [sender, reader] = [await fixture.connect(ann), await fixture.connect(bob)];
    for (const channel of channels) await sender.post({ channel, text: channel });
    for await (const post of reader.read({ limit: 1, idleMs: 60_000 })) {
      post.hold();
      return { reader, post };
    }
  };
  await restart(() => cpSync(store, saved, { recursive: true }));
  const before = await holdLast('team.plan');
  await restart(() => {
    rmSync(store, { recursive: true });
    renameSync(saved, store);
  });
  const now = await holdLast('team.other', 'team.plan');
  await until(() => before.reader.pendingCount(), 'the first reader is back');

  expect(await before.post.confirm()).toEqual({ kind: 'noted' });
  expect(await now.reader.pendingCount()).toMatchObject({ pending: 1, handedOff: 1 });
});

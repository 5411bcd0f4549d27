/** A store, or one stream of it, on a disk of 16 MiB. */
import { execFileSync } from 'node:child_process';
import { cpSync, globSync, readFileSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { copiesOf, streams } from '../../../src/domain/wire/subjects.ts';
import { brokerLog } from '../../../src/services/local/broker/broker.ts';
import { Agent } from '../../support/delivery/agent.ts';
import { startInProcess } from '../../support/delivery/daemon.ts';
import { countIn } from '../../support/delivery/store.ts';
import { startMesh } from '../../support/mesh.ts';
import { until } from '../../support/until.ts';

const { dlv } = streams('main');

/** A mesh in whose store the folder that matches `pattern` has a disk of its own. */
async function meshWithDiskAt(pattern: string) {
  const mesh = await startMesh();
  onTestFinished(() => mesh.dispose());
  await mesh.stopBroker();
  const [folder] = globSync(join(mesh.root, '.cotal/broker/store', pattern));
  if (folder === undefined) throw new Error(`no ${pattern} in the store`);
  const saved = join(mesh.root, 'saved');
  cpSync(folder, saved, { recursive: true });
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=16m', 'tmpfs', folder]);
  onTestFinished(() => void execFileSync('umount', ['-l', folder]));
  cpSync(saved, folder, { recursive: true });
  await mesh.startBroker();
  return { mesh, folder };
}

it('a broker on a small disk accepts posts while there is room, also after a restart', async () => {
  const { mesh } = await meshWithDiskAt('jetstream');
  const alice = await Agent.add(mesh, 'alice');
  for (let seq = 1; seq <= 15; seq++) {
    if (seq === 10) await mesh.restartBroker();
    expect(await alice.post('news', { text: 'x'.repeat(1_000_000) })).toBe(seq);
  }
});

it('leaving a channel fails while a disk-full broker cannot remove the member’s copy, and succeeds after a broker restart', async () => {
  const { mesh, folder } = await meshWithDiskAt(`jetstream/*/streams/${dlv}`);
  let running = await startInProcess(mesh);
  onTestFinished(async () => void (await running.stop()));
  const [alice, bob] = [await Agent.add(mesh, 'alice'), await Agent.add(mesh, 'bob')];
  const connection = await mesh.connect('delivery');
  const readable = () => countIn(connection, dlv, copiesOf('main', bob.member));
  await bob.join('news');
  await alice.post('news');
  await until(async () => (await readable()) === 1, running.state);

  const { bavail, bsize } = statfsSync(folder);
  writeFileSync(join(folder, 'filler'), Buffer.alloc(bavail * bsize));
  connection.publish('cotal.main.dlv.large', new Uint8Array(100_000));
  const log = () => readFileSync(brokerLog(mesh.root, 'main'), 'utf8');
  await until(() => log().includes('no space left'), log);
  rmSync(join(folder, 'filler'));
  const leave = (timeoutMs: number) =>
    bob.ask('durableLeave', { channel: 'news', generation: 1, lifecycleUid: bob.member.uid }, { timeoutMs }).then(
      ({ ok }) => ok,
      () => false,
    );
  expect([await leave(1_500), await readable()]).toEqual([false, 1]);

  await running.stop();
  await mesh.restartBroker();
  running = await startInProcess(mesh);
  expect([await leave(30_000), await readable()]).toEqual([true, 0]);
});

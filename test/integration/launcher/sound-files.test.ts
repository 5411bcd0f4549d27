/** The check of the broker's files raises no false alarm, which would rebuild a healthy store. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { hasCrashed } from '../../../src/services/local/broker/broker.ts';
import { connectAsAnybody } from '../../support/lease-history.ts';
import { startMesh } from '../../support/mesh.ts';
import { blocksOf, findDamage } from '../../support/store-files.ts';
import { busyStore } from '../../support/store-load.ts';

it('a store has no damage after kills and stops under load, with purges, deletions and trimming', async () => {
  const mesh = await startMesh({ history: 20 });
  onTestFinished(() => mesh.dispose());
  let mostBlocks = 0;
  for (let round = 0; round < 16; round++) {
    const isKilled = round % 4 !== 3;
    await busyStore(mesh, round, () => (isKilled ? mesh.killBroker() : mesh.stopBroker()));
    expect(hasCrashed(mesh.root)).toBe(isKilled);
    expect(await findDamage(mesh.root), `round ${round}`).toEqual({});
    mostBlocks = Math.max(mostBlocks, blocksOf(mesh.root, 'INBOX_main').length);
    await mesh.startBroker();
  }
  expect(mostBlocks).toBeGreaterThan(1);
});

it("after a clean stop, CHAT's older files are only looked for; after a crash they are read", async () => {
  const mesh = await startMesh();
  onTestFinished(() => mesh.dispose());
  const connection = await connectAsAnybody(mesh);
  for (let n = 0; n < 24; n++)
    await connection.request('cotal.main.chat.a', Buffer.alloc(800_000), { timeout: 60_000 });
  await mesh.stopBroker();
  const blocks = blocksOf(mesh.root, 'CHAT_main');
  const [oldest, newest] = [blocks[0], blocks.at(-1)];
  const damage = (path: string) => writeFileSync(path, readFileSync(path).fill(1, 100, 101));
  const whole = readFileSync(oldest);

  rmSync(oldest);
  expect(await findDamage(mesh.root)).toEqual({ CHAT_main: { blocks: [], lastSeq: 24, hasLostEnd: false } });
  // After a crash, the broker may have removed it.
  expect(await findDamage(mesh.root, true)).toEqual({});
  writeFileSync(oldest, whole);
  damage(oldest);
  expect(await findDamage(mesh.root)).toEqual({});
  expect(await findDamage(mesh.root, true)).toMatchObject({ CHAT_main: { blocks: [1] } });
  damage(newest);
  expect(await findDamage(mesh.root)).toMatchObject({ CHAT_main: { blocks: [1, blocks.length] } });
});

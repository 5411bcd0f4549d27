import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { connectAgent } from '../../../src/client/client.ts';
import { startNodes } from '../../support/nodes.ts';
import { outrunsThroughKills } from '../../support/outrun.ts';
import { Workstation } from '../../support/workstation.ts';

it('on three nodes every acknowledged post arrives, though daemon and manager are killed during a burst', async () => {
  const ws = new Workstation({ COTAL_MANAGER_HISTORY_SLACK: '80' }, { manager: true });
  onTestFinished(() => ws.dispose());
  const servers = (await startNodes(ws, ['--durability', 'relaxed'])).map(({ url }) => url).join();
  const script = `cotal up --detach --server ${servers} --history 20
    for name in ann bob; do cotal agent add $name --read team --post team; cotal agent export $name; done
    cotal join team --as bob`;
  expect(await ws.shell(script)).toMatchObject({ code: 0 });
  const [ann, bob] = await Promise.all(
    ['ann', 'bob'].map((name) => connectAgent({ creds: readFileSync(join(ws.root, `${name}.creds`)) })),
  );
  await outrunsThroughKills({ ws, url: servers.split(',')[0] }, ann, [bob], 'team').finally(() =>
    Promise.all([ann.close(), bob.close()]),
  );
}, 400_000);

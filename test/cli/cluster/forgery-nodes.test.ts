import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { connectAgent } from '../../../src/client/client.ts';
import { bodyOf, postRaw, subjectOf } from '../../support/forger.ts';
import { startNodes } from '../../support/nodes.ts';
import { until } from '../../support/until.ts';
import { Workstation } from '../../support/workstation.ts';

it('a live post that another node shows under bob’s subject is neither read nor taken for his answer', async () => {
  const ws = new Workstation();
  onTestFinished(() => ws.dispose());
  const urls = (await startNodes(ws, ['--durability', 'relaxed'])).map(({ url }) => url);
  const script = `cotal up --detach --no-manager --server ${urls.join()}
    for name in alice eve; do cotal agent add $name --read team --post 'team,to.nobody'; cotal agent export $name; done
    cotal channel set team --class live`;
  expect(await ws.shell(script)).toMatchObject({ code: 0 });
  const credsOf = (name: string) => readFileSync(join(ws.root, `${name}.creds`), 'utf8');
  const alice = await connectAgent({ url: urls[0], creds: credsOf('alice'), timeoutMs: 30_000 });
  onTestFinished(() => alice.close());
  await alice.join('team');
  const asked = alice.ask({ channel: 'team', text: 'well?', id: 'q' }, { waitMs: 120_000 });
  await until(async () => (await alice.history('team')).items.length === 1, 'the question is not posted');

  const reply = `\r$JS.ACK.a.b.1.1.1.1.1@${subjectOf('bob', 'team')}`;
  const forged = { channel: 'team', reply, body: bodyOf('bob', 'team', 'q') };
  const honest = [bodyOf('eve', 'team', 'q'), bodyOf('eve', 'team')].map((body) => ({ channel: 'team', body }));
  await postRaw(urls[1], credsOf('eve'), [forged, forged, forged, ...honest]);

  const [first] = await Array.fromAsync(alice.read({ limit: 1, idleMs: 60_000 }));
  expect([(await asked).from.id, first.message.from.id]).toEqual(['local.eve', 'local.eve']);
}, 400_000);

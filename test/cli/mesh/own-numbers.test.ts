/** A mesh that was started with numbers of its own is used without their variables. */
import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { connectAgent } from '../../../src/client/client.ts';
import { untilHandedOff } from '../../support/agents.ts';
import { applicationsOf, untilConfirmed } from '../../support/mcp.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { Workstation } from '../../support/workstation.ts';

reuseProcess();

it('a space keeps the lifetime of its lease, and inbox goes by the window of the daemon', async () => {
  const ws = new Workstation();
  onTestFinished(() => ws.dispose());
  const up = (env) => ws.run(['up', '--detach', '--port', 0, '--json'], { env });
  await up({ COTAL_DELIVERY_LEASE_TTL_MS: '60000' });
  await ws.run(['down', 'delivery']);
  const refused = await up({ COTAL_DELIVERY_LEASE_TTL_MS: '30000' });
  expect(refused.stderr).toMatch(
    /: its lease lives 60000 ms, but COTAL_DELIVERY_LEASE_TTL_MS is 30000: unset that variable$/m,
  );
  const { broker } = (await up({ COTAL_DELIVERY_WINDOW_SIZE: '2' })).json();
  expect(await ws.run(['doctor'])).toMatchObject({ code: 0 });

  for (const name of ['ann', 'bob']) await ws.run(['agent', 'add', name, '--read', 'team', '--post', 'team']);
  await ws.run(['join', 'team', '--as', 'bob']);
  for (const text of 'abcde') await ws.run(['post', 'team', text, '--as', 'ann']);
  const bob = await connectAgent({ url: broker.url, creds: readFileSync(ws.file('space.KEY/agents/local.bob.creds')) });
  await untilHandedOff(bob, 2);
  const { call, client } = await applicationsOf({ ws }).application('bob', { confirm: 'shown' });
  const { posts, more, note } = await call('inbox');
  expect([posts.length, more, note], 'showing them confirms them, and frees the window').toEqual([2, true, undefined]);
  await untilConfirmed(bob, 3);
  await client.close();
  await untilHandedOff(bob, 2);
  for await (const post of bob.read({ limit: 2 })) await post.retryLater({ delayMs: 600_000 });
  await bob.close();
  const { code, stderr } = await ws.run(['inbox', '--confirm', '--as', 'bob']);
  expect([code, stderr]).toEqual([
    0,
    expect.stringContaining('2 posts are put off or held by another reader, and 1 more'),
  ]);
});

/** An agent that keeps running while the operator changes its grant, or restores a backup. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { Agent } from '../../../src/client/client.ts';
import { grantAgent } from '../../../src/manager/embed.ts';
import { joinDurably, textOf, untilHandedOff } from '../../support/agents.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const mesh = new RunningMesh();
const { ws } = mesh;

/** Follows the inbox until the agent is closed. The function waits for so many posts, and answers with all texts. */
function follow(agent: Agent): (count: number) => Promise<unknown[]> {
  const seen: unknown[] = [];
  void (async () => {
    for await (const post of agent.read({ follow: true })) {
      await post.confirm();
      seen.push(textOf(post));
    }
  })();
  return (count) =>
    until(
      () => seen.length >= count && seen,
      () => seen,
      60_000,
    );
}

const untilStandings = (agent: Agent, states: string): Promise<unknown> =>
  until(
    () =>
      agent
        .standings()
        .map(({ state }) => state)
        .join() === states,
    () => agent.standings(),
    60_000,
  );

it('a running agent receives durable and live channels again after its read permission was removed and restored', async () => {
  await ws.run(['channel', 'set', 'team.live', '--class', 'live']);
  const [alice, bob] = [await mesh.member('alice'), await mesh.member('bob', 'team.a', 'team.b')];
  await bob.join('team.live');
  const seen = follow(bob);
  await grantAgent(mesh.station, { principal: bob.principal, read: ['team.a'] });
  await untilStandings(bob, 'durable,left,left');
  await alice.post({ channel: 'team.b', text: 'forbidden' });
  await alice.post({ channel: 'team.a', text: 'a' });
  await seen(1);
  await grantAgent(mesh.station, { principal: bob.principal, read: ['>'] });
  const texts = Array.from({ length: 300 }, (_, n) => `${n}`);
  for (const [n, text] of texts.entries()) await alice.post({ channel: n < 290 ? 'team.b' : 'team.a', text });
  await untilStandings(bob, 'durable,durable,live');
  await seen(301);
  await alice.post({ channel: 'team.live', text: 'live' });
  expect(await seen(302)).toEqual(['a', ...texts, 'live']);
});

it('after a restore, a running agent follows the backup’s memberships, not the joins and leaves it made since', async () => {
  const [carol, dave] = [await mesh.member('carol'), await mesh.member('dave', 'team.left', 'team.again')];
  await carol.post({ channel: 'team.left', text: 'saved' });
  await untilHandedOff(dave, 1);
  const backup = join(ws.folder, 'backup');
  expect(await ws.run(['backup', backup])).toMatchObject({ code: 0 });
  for (const channel of ['team.left', 'team.again']) await dave.leave(channel);
  await joinDurably(dave, 'team.again');
  const seen = follow(dave);
  await ws.run(['down']);
  rmSync(join(ws.root, '.cotal'), { recursive: true });
  expect(await ws.run(['restore', backup, '--keep-credentials'])).toMatchObject({ code: 0 });
  expect(await ws.run(['up', '--detach', '--port', new URL(mesh.url).port])).toMatchObject({ code: 0 });
  await until(() => carol.post({ channel: 'team.again', id: 'again', text: 'again' }), 'carol is not back', 60_000);
  expect(await seen(2)).toEqual(['saved', 'again']);
  expect(await dave.leave('team.again')).toMatchObject({ left: true });
});

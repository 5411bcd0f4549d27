/** One agent floods a mesh on a small disk. The operator does what docs/repairing.md says. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, statfsSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { connectAgent } from '../../../src/client/client.ts';
import { MIB } from '../../../src/domain/sizes.ts';
import { addAgent, openWorkstation } from '../../../src/manager/embed.ts';
import { joinDurably } from '../../support/agents.ts';
import { firstWords, flood, upTo } from '../../support/flood.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { Runbook } from '../../support/runbook.ts';
import { until } from '../../support/until.ts';
import { Workstation } from '../../support/workstation.ts';

reuseProcess();

const ABSENT = 6;

it('a flood of posts is refused before the disk is full, and purging the flood loses no other post', async () => {
  const ws = new Workstation({}, { manager: true });
  mkdirSync(ws.file(''));
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=128m', 'tmpfs', ws.file('')]);
  onTestFinished(async () => {
    execFileSync('umount', ['-l', ws.file('')]);
    await ws.dispose();
  });
  // Other files have a quarter of the disk.
  writeFileSync(ws.file('other'), Buffer.alloc(32 * MIB));
  const probe = createServer().listen(0, '127.0.0.1');
  await once(probe, 'listening');
  const http = probe.address().port;
  await once(probe.close(), 'close');
  const { url } = (await ws.run(['up', '--detach', '--port', 0, '--http', http, '--json'])).json().broker;
  const pids = ws.processes().map(({ pid }) => pid);
  const station = await openWorkstation({ root: ws.root, space: 'main', url });
  onTestFinished(() => station.close());
  const agent = async (name: string, ...channels: string[]) => {
    const { credsPath } = await addAgent(station, { name, read: ['>'], post: ['>'] });
    const connected = await connectAgent({ url, creds: readFileSync(credsPath), timeoutMs: 30_000 });
    for (const channel of channels) await joinDurably(connected, channel);
    onTestFinished(() => connected.close());
    return connected;
  };
  const freeMib = () => (statfsSync(ws.file('')).bavail * statfsSync(ws.file('')).bsize) / MIB;
  const space = async () =>
    (await ws.run(['doctor', '--json'])).json().facts.find(({ name }) => name === 'store.space');
  const level = (is: number) =>
    until(
      async () => (await (await fetch(`http://127.0.0.1:${http}/metrics`)).text()).includes(`plane3_store_level ${is}`),
      `the level is not ${is}`,
    );
  const absent = await Promise.all(upTo(ABSENT).map((n) => agent(`absent${n}`, 'team.logs')));
  const [alice, builder] = [await agent('alice'), await agent('builder')];
  let said = 0;
  const say = () => alice.post({ channel: 'team.logs', text: `${said++}` });

  // The warning comes while there is room for many more.
  let taken = 0;
  for (; freeMib() > 62; taken++) {
    await builder.post({ channel: 'team.logs', text: `${taken} `.padEnd(1_000_000, 'x') });
    await until(async () => (await absent[0].pendingCount()).pending > taken + said, 'it is not copied');
    if (taken % 5 === 0) await say();
  }
  await level(1);
  expect(await space()).toMatchObject({ ok: false, value: { level: 'low' } });
  const { posted, refusal } = await flood(builder, 'team.logs');
  expect(posted).toBeGreaterThan(4);
  expect(refusal.message).toContain("would exceed the reserve of the broker's disk");
  expect(freeMib()).toBeGreaterThan(32);
  await level(2);

  // At the limit, small posts, leaves and many readers at once still fit.
  const { seq } = await alice.post({ channel: 'team.logs', text: 'hunter2' });
  await say();
  expect(await absent.pop()?.leave('team.logs')).toMatchObject({ left: true });
  const all = taken + posted + said + 1;
  for (const words of await Promise.all(absent.splice(2).map((each) => firstWords(each, all)))) {
    expect(words.slice(-posted - 2)).toEqual([...upTo(posted), 'hunter2', `${said - 1}`]);
  }

  const page = new Runbook('repairing.md#the-disk-is-full');
  const usage = await page.run('Find what fills it', ws);
  expect(usage.stdout.split('\n')[1]).toMatch(/^team\.logs +local\.builder /);
  await page.run('Stop the sender', ws);
  await page.run('Free the space', ws, { code: 1 });
  await page.run('Free the space', ws);
  await new Runbook('repairing.md#a-secret-was-posted', { 1207: `${seq}` }).run('A secret was posted', ws);
  expect(page.left).toEqual([]);

  await alice.post({ channel: 'team.logs', text: `${said++} `.padEnd(1_000_000, 'x') });
  for (const each of absent) expect(await firstWords(each, said)).toEqual(upTo(said));
  expect(await ws.run(['doctor'])).toMatchObject({ code: 0 });
  expect(ws.processes().map(({ pid }) => pid)).toEqual(pids);
});

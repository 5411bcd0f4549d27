/** Senders that get ahead of the writer, with `--history 20` and a slack of 80. The tests build on each other. */
import { readFileSync } from 'node:fs';
import { connect, credsAuthenticator } from '@nats-io/transport-node';
import { expect, it, onTestFinished } from 'vitest';
import { freeNodePorts } from '../../../src/torture/brokers.ts';
import { upTo } from '../../support/flood.ts';
import { burst, outrunsThroughKills, receives, withStreams } from '../../support/outrun.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const [daemonPort, managerPort] = await freeNodePorts(2);
const mesh = new RunningMesh(
  ['--history', '20', '--http', `${daemonPort}`, '--manager-http', `${managerPort}`],
  { COTAL_MANAGER_HISTORY_SLACK: '80' },
  { manager: true },
);
const { ws } = mesh;

async function cotal(line: string): Promise<string> {
  const ran = await ws.run(line.split(' '));
  expect(ran.code, ran.stdout + ran.stderr).toBe(0);
  return ran.stdout;
}
const said = async (command: string) => (await ws.run([command])).stdout;
const sender = async (name: string) => mesh.connect(await mesh.add(name), { timeoutMs: 5_000 });
const metric = (port: number, line: string) =>
  until(async () => (await (await fetch(`http://127.0.0.1:${port}/metrics`)).text()).includes(`\n${line}\n`), line);

const atBroker = (work) => withStreams(ws, mesh.url, work);
const kept = (name: string, channel: string, count: number) => {
  const subject = `cotal.main.chat.local.${name}.${channel}`;
  const counted = async (streams) => (await streams.info('CHAT_main', { subjects_filter: subject })).state.subjects;
  return until(async () => (await atBroker(counted))[subject] === count, `${subject} does not have ${count} posts`);
};

it('a burst of many histories only takes longer, and the history is then trimmed to --history', async () => {
  const [ann, bob] = [await mesh.member('ann'), await mesh.member('bob', 'team.a')];
  expect([...(await burst(ann, 'team.a', upTo(300), 300))]).toEqual([]);
  await receives(bob, upTo(300));
  await kept('ann', 'team.a', 20);
});

it('without a daemon a sender gets 100 ahead, is then refused on that channel alone, and everybody is told', async () => {
  const [cid, dan, eve] = [await sender('cid'), await sender('dan'), await mesh.member('eve', 'team.b')];
  await cotal('down delivery');
  expect([...(await burst(cid, 'team.b', upTo(100), 1))]).toEqual([]);
  expect(await said('status')).toMatch(/fan-out +100 posts wait for the daemon; a sender that is 100 ahead/);
  await metric(managerPort, 'plane3_posts_awaiting_fanout 100');
  const refused = await ws.run(['post', 'team.b', 'more', '--as', 'cid']);
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining('as far ahead on this channel') });
  expect(await said('doctor')).toMatch(/✗ store\.history +full, .*: local\.cid on team\.b\n/);
  await cid.post({ channel: 'team.other', text: 'elsewhere' });
  await dan.post({ channel: 'team.b', text: 'another' });

  const authenticator = credsAuthenticator(readFileSync((await mesh.add('tap')).credsPath));
  const tap = await connect({ servers: mesh.url, authenticator, inboxPrefix: `_INBOX_${authenticator().nkey}` });
  onTestFinished(() => tap.close());
  const heard = tap.subscribe('cotal.main.chat.*.*.team.b');
  await tap.flush();
  await expect(cid.post({ channel: 'team.b', text: 'once', id: '' })).rejects.toThrow('as far ahead');
  await tap.flush();
  expect(heard.getReceived()).toBe(1);

  const up = await ws.run(['up', '--detach', '--no-manager']);
  expect(up).toMatchObject({ code: 0, stderr: expect.stringContaining('the history still needs a manager') });
  await cotal('up --detach');
  await receives(eve, [...upTo(100), 'another']);
});

it('a live channel needs no daemon and no room for entries, and keeps the posts that are owed', async () => {
  const members = [];
  for (const n of upTo(5)) members.push(await mesh.member(`m${n}`, 'team.c'));
  const fay = await sender('fay');
  await cotal('up --detach --max-store 20M');
  await cotal('down delivery');
  await fay.post({ channel: 'team.c', text: 'durable' });
  await cotal('channel set team.c --class live');
  await fay.post({ channel: 'team.c', text: 'mention', mentions: ['m0'] });
  const large = upTo(250).map((text) => text.padEnd(100_000));
  expect([...(await burst(fay, 'team.c', large, 10)).values()]).toEqual([]);
  await kept('fay', 'team.c', 22);
  await cotal('up --detach --max-store off');
  await receives(members[0], ['durable', 'mention']);
  await kept('fay', 'team.c', 20);
  expect(await said('doctor')).toMatch(/✓ delivery\.discarded/);
  await metric(daemonPort, 'plane3_posts_lost_total 0');
});

it('without the manager a sender is refused after the slack, which a metric shows, until the manager is back', async () => {
  const gus = await sender('gus');
  await cotal('down manager');
  const refused = await burst(gus, 'team.d', upTo(101), 1);
  expect([...refused]).toEqual([['100', expect.stringContaining('no manager has made room')]]);
  await metric(daemonPort, 'plane3_posts_refused 1');
  await cotal('up --detach');
  await gus.post({ channel: 'team.d', text: 'again' });
  await metric(daemonPort, 'plane3_posts_refused 0');
});

it('every post that was acknowledged arrives, though daemon and manager are killed during a burst', async () => {
  const members = [await mesh.member('ida', 'team.e'), await mesh.member('jon', 'team.e')];
  await outrunsThroughKills({ ws, url: mesh.url }, await sender('hal'), members, 'team.e');
});

it('a backup and its restore, and a lower --history, keep the posts that wait', async () => {
  const [kim, lou] = [await sender('kim'), await mesh.member('lou', 'team.f')];
  await cotal('down delivery');
  expect([...(await burst(kim, 'team.f', upTo(90)))]).toEqual([]);
  await cotal(`backup ${ws.folder}/backup`);
  await cotal('down');
  expect(await ws.shell(`rm -r .cotal; cotal restore ${ws.folder}/backup --keep-credentials`)).toMatchObject({
    code: 0,
  });
  await cotal(`up --detach --port ${new URL(mesh.url).port}`);
  await receives(lou, upTo(90));
  await cotal('down delivery');
  await kept('kim', 'team.f', 20);
  expect([...(await burst(kim, 'team.f', upTo(98).slice(90)))]).toEqual([]);
  await cotal('up --detach --history 10');
  await receives(lou, upTo(98).slice(90));
  await kept('kim', 'team.f', 10);
});

it('doctor fails if an earlier release has lifted the guard, and posts that are evicted then are reported', async () => {
  const [max] = [await sender('max'), await mesh.member('ned', 'team.g')];
  await cotal('down delivery');
  await cotal('down manager');
  await atBroker((streams) => streams.update('CHAT_main', { discard_new_per_subject: false }));
  expect(await said('doctor')).toMatch(/✗ store\.history .*the broker evicts the oldest/);
  expect([...(await burst(max, 'team.g', upTo(150)))]).toEqual([]);
  await cotal('up --detach');
  await until(async () => /✓ store\.history.*/.test(await said('doctor')), 'the guard is not set');
  await until(async () => /✗ delivery\.discarded/.test(await said('doctor')), 'the loss is not reported');
});

it('with --no-manager the broker evicts at --history, and doctor says so', async () => {
  await cotal('down');
  await cotal('up --detach --no-manager');
  expect([...(await burst(await sender('oli'), 'team.h', upTo(120)))]).toEqual([]);
  await kept('oli', 'team.h', 10);
  expect(await said('doctor')).toMatch(/✓ store\.history +10 posts are kept .*the broker evicts the oldest/);
});

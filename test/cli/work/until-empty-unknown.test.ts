/** `cotal work --until-empty` beside a daemon that is away or behind, and beside a stand-in whose counts the test chooses. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { atHand, connectAllowed } from '../../../bench/space.ts';
import { railSubjects } from '../../../src/domain/wire/subjects.ts';
import { type Cotal, cotalOf } from '../../support/cli.ts';
import { startInProcess } from '../../support/delivery/daemon.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';
import { until } from '../../support/until.ts';

const ZERO = { pending: 0, handedOff: 0, oldestAgeMs: null, givenUp: 0 };
let mesh: Mesh;
let cotal: Cotal;

beforeAll(async () => {
  mesh = await startMesh();
  cotal = cotalOf(mesh);
  const daemon = await startInProcess(mesh);
  for (const name of ['ann', 'bob']) await cotal.run('agent', 'add', name, '--direct');
  await daemon.stop();
});
afterAll(async () => {
  await cotal.dispose();
  await mesh.dispose();
});

function work(options: string[], ...command: string[]) {
  const running = cotal.start('work', '--as', 'bob', ...options, '--', ...command);
  onTestFinished(() => void running.child.kill('SIGKILL'));
  let stderr = '';
  running.child.stderr.on('data', (bytes) => (stderr += bytes));
  const said = (text: string) =>
    until(
      () => stderr.includes(text),
      () => stderr,
      60_000,
    );
  return { ...running, said };
}

/** Hears the requests on the daemon's rail. `counts` has those for the number of pending posts. */
async function listenOnRail(hear = (_request) => {}) {
  const connection = await mesh.connect('delivery');
  onTestFinished(() => connection.close());
  const counts = [];
  connection.subscribe(railSubjects(mesh.space, 'delivery'), {
    callback: (_, request) => (request.json().op === 'pendingCount' ? counts.push(request) : hear(request)),
  });
  await connection.flush();
  return { counts, stop: () => connection.drain() };
}

function refuseOthers(request) {
  const isList = request.json().op === 'listMemberships';
  const refusal = { ok: false, error: { code: 'rail.unknown-op', message: 'nothing else is answered' } };
  request.respond(JSON.stringify(isList ? { ok: true, data: { memberships: [] } } : refusal));
}

async function startDaemon() {
  const daemon = await startInProcess(mesh);
  onTestFinished(() => daemon.stop());
}

it('a refusal and posts that were given up are no empty queue, and each is explained once', async () => {
  const { counts } = await listenOnRail(refuseOthers);
  const running = work(['--until-empty'], 'true');
  const answers = [
    ...[1, 2].map((posts) => ({ ok: false, error: { code: 'rail.uncopied', message: `${posts} posts wait` } })),
    ...[1, 2].map((givenUp) => ({ ok: true, data: { ...ZERO, givenUp } })),
    'no answer of a daemon',
    { ok: true, data: ZERO },
  ];
  for (const answer of answers) {
    (await until(() => counts.shift(), 'the worker does not count', 60_000)).respond(JSON.stringify(answer));
  }
  const { code, stderr } = await running.ended;
  expect([code, stderr.match(/(?<=^! the worker cannot end yet: )[^;]*/gm)]).toEqual([
    0,
    [
      'the daemon refuses to count: 1 posts wait',
      'the daemon keeps posts back, because it finds no grant for the agent',
      "the daemon's count cannot be read",
    ],
  ]);
});

it('it waits while no daemon answers, and while the daemon has not reached a stored post', async () => {
  const pause = '$JS.API.CONSUMER.PAUSE.CHAT_main.fanout';
  const connection = await connectAllowed(await atHand(mesh), [pause]);
  onTestFinished(() => connection.close());
  const first = await startInProcess(mesh);
  await connection.request(pause, JSON.stringify({ pause_until: new Date(Date.now() + 600_000) }));
  await cotal.run('post', '--to', 'bob', 'stored', '--as', 'ann');
  const { counts, stop } = await listenOnRail();
  const running = work(['--until-empty'], 'cat');
  await until(() => counts.length >= 2, 'the worker has believed the first count', 60_000);

  await stop();
  await first.stop();
  await running.said('no delivery daemon answers');
  await startDaemon();
  await connection.request(pause, '{}');
  expect(await running.ended).toMatchObject({ code: 0, stdout: 'stored' });
});

it('a worker without the option does not count', async () => {
  await startDaemon();
  const { counts } = await listenOnRail();
  await cotal.run('post', '--to', 'bob', 'plain', '--as', 'ann');
  expect(await work(['--limit', '1'], 'cat').ended).toMatchObject({ code: 0, stdout: 'plain' });
  expect(counts).toEqual([]);
});

it('a worker does not count during a run', async () => {
  await startDaemon();
  await cotal.run('post', '--to', 'bob', 'long', '--as', 'ann');
  const running = work(['--until-empty'], 'sh', '-c', 'until [ -e end ]; do sleep 0.05; done');
  await running.said('attempt 1 starts');
  // The worker asks for its memberships every 2 s, to notice an outage.
  const countsAtLook = [];
  const { counts } = await listenOnRail((request) => {
    if (request.json().op === 'listMemberships') countsAtLook.push(counts.length);
  });
  await until(() => countsAtLook.length >= 2, 'the worker does not look at the mesh', 60_000);
  writeFileSync(join(mesh.root, 'end'), '');
  expect(await running.ended).toMatchObject({ code: 0 });
  expect(countsAtLook[1]).toBe(countsAtLook[0]);
});

it('a run that begins while a count of zero is on its way is not cut short', async () => {
  // A first worker holds the post until the second has asked for the count. Its stop then makes the post arrive.
  const daemon = await startInProcess(mesh);
  await cotal.run('post', '--to', 'bob', 'late', '--as', 'ann');
  const holder = work([], 'sleep', '600');
  await holder.said('attempt 1 starts');
  await daemon.stop();
  const { counts, stop } = await listenOnRail(refuseOthers);
  const running = work(['--until-empty'], 'sh', '-c', 'until [ -e go ]; do sleep 0.05; done; cat');
  await running.said('working as');
  await until(() => counts.length > 0, 'the worker does not count', 60_000);
  holder.child.kill('SIGTERM');
  await running.said('attempt 1 starts');
  for (const count of counts) count.respond(JSON.stringify({ ok: true, data: ZERO }));
  await stop();
  writeFileSync(join(mesh.root, 'go'), '');
  await startDaemon();
  expect(await running.ended).toMatchObject({ code: 0, stdout: 'late' });
});

/** No post stops a worker, and the ids of every post can be passed on by its command. */
import { mkdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { credsAuthenticator } from '@nats-io/nats-core';
import { connect } from '@nats-io/transport-node';
import * as fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { carriedSize } from '../../../src/domain/wire/entry.ts';
import { chatSubject } from '../../../src/domain/wire/subjects.ts';
import { addAgent, retire, rotateAgent } from '../../../src/manager/embed.ts';
import { joinDurably } from '../../support/agents.ts';
import { COTAL } from '../../support/cli.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import '../../support/seed.ts';
import { until } from '../../support/until.ts';

const mesh = new RunningMesh();
const { ws } = mesh;
const WAIT = { waitMs: 120_000 };

async function pair(name: string) {
  const add = (name) => addAgent(mesh.station, { name, read: ['team.>'], post: ['team.>'], direct: true });
  const [worker, issued] = [await mesh.connect(await add(name)), await add(`to_${name}`)];
  await joinDurably(worker, `team.${name}`);
  return { worker, issued, sender: await mesh.connect(issued) };
}

function start(name: string, options: string, script: string) {
  const worker = ws.start(['work', '--as', name, ...options.split(' '), '--', 'sh', '-c', script], { cwd: ws.root });
  onTestFinished(() => worker.kill('SIGKILL'));
  return worker;
}

it('a direct post with the largest number of hops is parked, and its sender is told', async () => {
  const { sender } = await pair('ann');
  start('ann', '--reply', 'cat');
  const asked = sender.ask({ to: 'ann', text: 'far', hops: Number.MAX_SAFE_INTEGER }, WAIT);
  await expect(asked).rejects.toMatchObject({ code: 'ask.unanswered', facts: { outcome: 'parked' } });
});

it('commands run in the new folder if the worker’s was deleted, but not if it was renamed or a link has its path', async () => {
  const { sender } = await pair('deployed');
  const folder = join(ws.folder, 'app');
  const deploy = (version: string, path = folder) => {
    mkdirSync(path);
    writeFileSync(join(path, 'run'), `#!/bin/sh\necho ${version} "$PWD"\n`, { mode: 0o755 });
  };
  const answer = async () => textOf(await sender.ask({ to: 'deployed', text: 'which?' }, WAIT));
  deploy('first');
  const command = ['sh', '-c', './run || echo none'];
  const worker = ws.start(['work', '--root', ws.root, '--as', 'deployed', '--reply', '--', ...command], {
    cwd: folder,
  });
  onTestFinished(() => worker.kill('SIGKILL'));
  expect(await answer()).toBe(`first ${folder}`);

  rmSync(folder, { recursive: true });
  expect(await answer()).toBe('none');
  deploy('linked', `${folder}.elsewhere`);
  symlinkSync(`${folder}.elsewhere`, folder);
  expect(await answer()).toBe('none');
  for (const version of ['second', 'third']) {
    rmSync(folder, { recursive: true });
    deploy(version);
    expect(await answer()).toBe(`${version} ${folder}`);
  }
  renameSync(folder, `${folder}.old`);
  deploy('fourth');
  expect(await answer()).toBe(`third ${folder}.old`);
});

/** Stands for a string that fills the post. */
const FILL = 'FILL';
const numbers = fc.constantFrom(0, -1, 0.5, 8, 2 ** 31, Number.MAX_SAFE_INTEGER, 2 ** 53, Number.MAX_VALUE);
const strings = fc.constantFrom(
  ...['', ' ', '\0', '\r\n', '\ud800', '__proto__', '../*.>', '%', FILL],
  ...['é'.repeat(300), '\0'.repeat(12_000), 'x'.repeat(70_000), 'x'.repeat(140_000)],
);
const deep = JSON.parse(`${'['.repeat(990)}${']'.repeat(990)}`);
const anything = fc.oneof(numbers, strings, fc.constantFrom(null, true, {}, deep));
const fields = fc.record(
  {
    id: strings,
    ts: numbers.map(Math.abs),
    name: strings,
    replyTo: strings,
    contextId: strings,
    hops: fc.oneof(numbers, anything),
    mentions: fc.oneof(
      fc.array(strings, { maxLength: 2 }),
      fc.constant(Array.from({ length: 20_000 }, (_, n) => `a${n}`)),
    ),
    parts: fc.array(
      fc.oneof(
        fc.record({ kind: fc.constant('text'), text: strings }),
        fc.record({ kind: fc.constantFrom('data', 'x.y'), data: anything }),
      ),
      { maxLength: 2 },
    ),
    mark: fc.record({ uid: anything, reply: anything, outcome: anything, exitCode: anything }, { requiredKeys: [] }),
    unknown: anything,
  },
  { requiredKeys: [] },
);

it.each([
  ['answers', 'bea', 'cat'],
  ['prints nothing', 'cid', 'true'],
  ['rejects them', 'dan', 'exit 65'],
  ['has to be run again', 'eve', '[ $COTAL_ATTEMPT = 2 ] && echo done'],
])('after posts with extreme values in every field, a worker that %s takes the next one', async (_, name, command) => {
  const { sender, issued } = await pair(name);
  const raw = await connect({ servers: mesh.url, authenticator: credsAuthenticator(readFileSync(issued.credsPath)) });
  onTestFinished(() => raw.close());
  const worker = start(name, '--reply --backoff 1ms', `case $COTAL_ID in next-*) exec echo ok;; esac; ${command}`);
  let count = 0;
  const property = fc.asyncProperty(fields, fc.constantFrom('to', 'to', 'team'), async (drawn, where) => {
    const { name: shown = 'x', mark, ...rest } = drawn;
    const channel = `${where}.${name}`;
    const body = JSON.stringify({
      ...{ id: `post-${count++}`, ts: Date.now(), space: 'main', channel, parts: [{ kind: 'text', text: 'job' }] },
      ...{ from: { id: sender.principal, name: shown }, direct: { uid: sender.member.uid, ...mark }, ...rest },
    });
    const room = sender.maxPayload - carriedSize(Buffer.from(body), channel);
    raw.publish(chatSubject('main', sender.principal, channel), body.replace(FILL, 'x'.repeat(room)));
    await raw.flush();
    const answer = await sender.ask({ to: name, text: 'next', id: `next-${count}` }, WAIT).then(textOf, String);
    expect(answer, worker.stderr().slice(-1_000)).toBe('ok');
  });
  // Each worker gets other posts.
  const seed = fc.readConfigureGlobal().seed + name.charCodeAt(0);
  await fc.assert(property, { seed, numRuns: 8, plugins: [fc.unbiased()], endOnFailure: true });
  // The worker has had every one of them.
  await until(
    () => worker.stderr().match(/^[✓✗] /gm)?.length === 2 * count,
    () => worker.stderr(),
  );
});

it('inside a run, --reply-to and --context-id take the variables for the ids of its post', async () => {
  const { sender } = await pair('fay');
  const ids = '--reply-to "$COTAL_ID" --context-id "$COTAL_CONTEXT_ID"';
  start('fay', '--attempts 1 --concurrency 3', `${COTAL} post - --to "$COTAL_FROM" ${ids} --as fay`);
  const ask = async (id: string, contextId?: string) => {
    const reply = await sender.ask({ to: 'fay', text: 'job', id, contextId }, WAIT);
    expect([reply.replyTo, reply.contextId, textOf(reply).trim()]).toEqual([id, contextId, 'job']);
  };
  await Promise.all([ask('fix/login', 'PR #17'), ask('fix%2Flogin'), ask('-ü\0\n'.repeat(60), '.')]);
  await expect(ask('x'.repeat(50_000))).rejects.toMatchObject({ facts: { outcome: 'parked', exitCode: 65 } });
});

it('a worker that is retired and an asker that is rotated name the cause, at once and when they end', async () => {
  await pair('hal');
  const worker = start('hal', '--reply', 'touch hal; sleep 90');
  const asker = ws.start(['ask', '--to', 'hal', 'well?', '--as', 'to_hal']);
  await ws.said(worker, 'attempt 1 starts');
  await rotateAgent(mesh.station, { principal: 'local.to_hal' });
  await retire(mesh.station.ports, { principal: 'local.hal' });
  for (const { ended, stderr } of [worker, asker]) {
    expect((await ended).code).toBe(1);
    expect(stderr()).toMatch(/^! .* retired or rotated.*\n(.*\n)*✗ .* retired or rotated/m);
    expect(stderr()).not.toMatch(/does not answer|Authorization Violation/);
  }
});

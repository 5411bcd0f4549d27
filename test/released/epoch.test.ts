/** What release 6d980b7 stored: a post's addressees, the epoch of a restore, a session's lock, and the history of a fault run. */
import { closeSync, cpSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { expect, it } from 'vitest';
import { textOf } from '../../src/client/client.ts';
import { takeLock } from '../../src/services/local/processes/kernel-lock.ts';
import { judge } from '../../src/torture/checker/verdict.ts';
import { recordsOf } from '../../src/torture/history.ts';
import { readHistories } from '../../src/torture/history-file.ts';
import { reuseProcess } from '../support/reused-process.ts';
import { MeshSample } from './mesh-sample.ts';

reuseProcess();

const addressedTo = async (mesh: MeshSample, name: string) =>
  (await mesh.as(name, (agent) => agent.addressed())).items.map(({ msg }) => textOf(msg));

/** Confirms with the keys that the release gave out. */
const confirmAsThen = (mesh: MeshSample) =>
  mesh.as('erin', (erin) => erin.confirmAddressed(mesh.expected['addressed to erin']));

/** Whether each of fred's pending posts is from before the last restore, by its text. */
const earlierOf = (mesh: MeshSample) =>
  mesh.as('fred', async (fred) => {
    const earlier = {};
    const { pending } = await fred.pendingCount();
    for await (const post of fred.read({ limit: pending, idleMs: 60_000 })) {
      earlier[textOf(post.message)] = post.isEarlier === true;
      await post.confirm();
    }
    return earlier;
  });

/** Only their `addressees` say whom these posts are for. `thanks` answers a post of erin, and fred's was on a live channel. */
async function expectAllData(mesh: MeshSample): Promise<void> {
  await mesh.expireCredentials();
  await mesh.up();
  await mesh.expectRecords();
  await mesh.expectPending();
  expect(await addressedTo(mesh, 'erin')).toEqual(['@erin look', '@all hello', 'thanks']);
  expect(await addressedTo(mesh, 'fred')).toEqual(['@all hello', '@fred hurry']);
  await mesh.expectDelivering();
}

/** The test holds the lock file of that release, as its running session would. */
async function expectOneSession({ ws, file }: MeshSample): Promise<void> {
  const [sessions, bin] = [join(ws.home, 'sessions'), file('bin')];
  cpSync(file('sessions'), sessions, { recursive: true });
  mkdirSync(bin);
  writeFileSync(join(bin, 'claude'), '#!/bin/sh\n', { mode: 0o755 });
  const env = { PATH: `${bin}${delimiter}${process.env.PATH}` };
  const session = () => ws.run(['session', '--root', ws.root, '--as', 'erin', '--', 'claude'], { env });
  const lock = takeLock(join(sessions, readdirSync(sessions)[0]));
  expect((await session()).stderr).toContain('local.erin already has a session');
  closeSync(lock.descriptor);
  expect(await session()).toMatchObject({ code: 0 });
}

it('the restored workspace of release 6d980b7 starts in its epoch, and an agent still has one session', async () => {
  const mesh = new MeshSample('6d980b7', { manager: true }).withWorkspace();
  await expectAllData(mesh);
  expect(await earlierOf(mesh)).toMatchObject({ done: true, 'after the restore': false });
  await confirmAsThen(mesh);
  expect(await addressedTo(mesh, 'erin')).toEqual([]);
  await expectOneSession(mesh);
});

it('the backup of release 6d980b7 is restored into a new epoch, in which its keys confirm nothing', async () => {
  const mesh = new MeshSample('6d980b7');
  await mesh.cotal('restore mesh.backup');
  await expectAllData(mesh);
  expect(await earlierOf(mesh)).toMatchObject({ done: true, 'after the restore': true });
  await confirmAsThen(mesh);
  expect(await addressedTo(mesh, 'erin')).toHaveLength(3);
});

it('the history of a fault run of release 6d980b7 says that a leave timed out, and is judged clean', () => {
  const history = readHistories(new MeshSample('6d980b7').file('histories'));
  expect(recordsOf(history, 'refused')).toMatchObject([{ op: 'leave', timedOut: true }]);
  expect(judge(history).findings).toEqual([]);
});

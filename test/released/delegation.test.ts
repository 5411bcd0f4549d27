/** What release a377027 stored: a question's mark `asks`, a killed rebuild that had found a stream, the lock of that start, and Gemini's entry. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { expect, it } from 'vitest';
import { textOf } from '../../src/client/client.ts';
import { COTAL, HOOK_COMMAND } from '../../src/connectors/session/applications.ts';
import { markOf } from '../../src/domain/client/direct.ts';
import { reuseProcess } from '../support/reused-process.ts';
import { MeshSample } from './mesh-sample.ts';

reuseProcess();

async function expectAllData(mesh: MeshSample): Promise<void> {
  await mesh.expectRecords();
  await mesh.expectPending();
  const { items } = await mesh.as('erin', (erin) => erin.addressed());
  expect(items.map(({ msg }) => [textOf(msg), markOf(msg)?.asks])).toEqual([
    ['may I', true],
    ['news', undefined],
  ]);
  await mesh.expectDelivering();
}

it('the killed rebuild of release a377027 is completed without a loss, and the lock of its start holds nothing', async () => {
  const mesh = new MeshSample('a377027', { manager: true }).withWorkspace();
  const locks = () => readdirSync(join(mesh.ws.root, '.cotal')).filter((name) => name.startsWith('start.'));
  expect(locks()).toHaveLength(2);
  expect((await mesh.cotal('doctor', 1)).stderr).toContain('"cotal up --detach --standby --root ');
  await mesh.expireCredentials();
  const warnings = await mesh.up();
  expect(warnings).toContain('stream CHAT_main');
  expect(warnings).not.toContain('lost for good');
  expect(locks()).toEqual([]);
  await expectAllData(mesh);
});

it('the backup of release a377027 is restored, and still tells a question from another direct post', async () => {
  const mesh = new MeshSample('a377027');
  await mesh.cotal('restore mesh.backup');
  await mesh.expireCredentials();
  await mesh.up();
  await expectAllData(mesh);
});

it('a session takes Gemini’s entry of release a377027 as current', async () => {
  const { ws, file } = new MeshSample('a377027').withWorkspace();
  const entry = readFileSync(file('gemini-settings.json'), 'utf8').replace('/example/plane3/bin/cotal', COTAL);
  expect(entry).toContain(JSON.stringify(HOOK_COMMAND));
  for (const folder of ['.gemini', 'bin']) mkdirSync(file(folder));
  writeFileSync(file('.gemini/settings.json'), entry);
  writeFileSync(file('bin/gemini'), '#!/bin/sh\n', { mode: 0o755 });
  const env = { PATH: `${file('bin')}${delimiter}${process.env.PATH}`, GEMINI_CLI_HOME: ws.folder };
  const session = await ws.run(['session', '--root', ws.root, '--as', 'erin', '--', 'gemini'], { env });
  expect(session).toMatchObject({ code: 0, stderr: expect.not.stringContaining('entry') });
});

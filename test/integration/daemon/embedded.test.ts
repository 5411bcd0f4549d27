/** A daemon inside another program. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createDaemon } from '../../../src/main.ts';
import { saveSettings } from '../../../src/services/local/broker/saved-settings.ts';
import { Agent, texts } from '../../support/delivery/agent.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
import { startMesh } from '../../support/mesh.ts';
import { until } from '../../support/until.ts';

it('an embedded daemon delivers and stops cleanly although its logger throws at every event', async () => {
  const mesh = await startMesh();
  onTestFinished(() => mesh.dispose());
  const warned = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warned.mockRestore());
  const tell = () => {
    throw new Error('the log is full');
  };
  const { space, root, url: server } = mesh;
  const daemon = createDaemon({ space, root, server, journal: { tell }, env: {}, signals: false });
  const ended = daemon.run();
  await until(
    () => daemon.actor.getSnapshot().hasTag('serving'),
    () => JSON.stringify(daemon.actor.getSnapshot().value),
  );
  const [alice, bob] = [await Agent.add(mesh, 'alice'), await Agent.add(mesh, 'bob')];
  await bob.join('team.a');
  await alice.post('team.a', { text: 'one' });
  expect(texts(await bob.read(1))).toEqual(['one']);
  daemon.stop('SIGTERM');
  expect((await ended).code).toBe(0);
  expect(warned.mock.calls).toEqual([[expect.stringContaining('the log is full')]]);
});

it.each([
  ['that the mesh has no authentication', 'open', /is an open mesh/],
  ['that "cotal down" removes the credential', 'auth', /"cotal down" removes it/],
])('an embedded daemon that finds no credential fails to start and explains %s', async (_, mode, reason) => {
  const root = mkdtempSync(join(tmpdir(), 'plane3-embedded-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const spaces = { main: { history: 10, quota: 10 } };
  saveSettings(root, { version: 2, mode, host: '127.0.0.1', port: 1, durability: 'strict', tls: false, spaces });
  const daemon = createDaemon({ space: 'main', root, journal: new TestJournal(), env: {}, signals: false });
  expect(await daemon.run()).toMatchObject({ code: 1, message: expect.stringMatching(reason) });
});

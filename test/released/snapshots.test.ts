/** What release 92c0438 stored: a workspace, its backup, and the snapshots of a program that invokes our actors. */
import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { toPromise } from 'xstate';
import { bindHandshakes, bindManager, openWorkstation } from '../../src/embedding/manager.ts';
import { bindDaemon } from '../../src/main.ts';
import { TestJournal } from '../support/delivery/daemon.ts';
import { program, serving, stop } from '../support/own-system.ts';
import { reuseProcess } from '../support/reused-process.ts';
import { MeshSample } from './mesh-sample.ts';
import { samplePath } from './samples.ts';

reuseProcess();

it('the snapshots of release 92c0438 are restored, and their actors serve its workspace', async () => {
  const saved = JSON.parse(readFileSync(samplePath('snapshots-92c0438.json'), 'utf8'));
  const mesh = new MeshSample('92c0438').withWorkspace();
  await mesh.expireCredentials();
  await mesh.up('--port 0 --no-delivery');
  const place = { root: mesh.ws.root, space: 'main', url: mesh.url, journal: new TestJournal() };
  const logic = {
    daemon: bindDaemon({ ...place, server: mesh.url }),
    manager: bindManager({ ...place, daemon: true }),
  };
  for (const [name, ours] of Object.entries(logic)) {
    const { stopping, ended, output } = saved[name];
    for (const snapshot of [stopping, ended])
      expect(program(ours, { snapshot }).app.getSnapshot().context.outputs).toEqual([output]);
  }

  const daemon = program(logic.daemon, { snapshot: saved.daemon.serving }).child;
  await serving(daemon);
  const station = await openWorkstation(place);
  onTestFinished(station.close);
  expect(saved.handshakes).toHaveLength(6);
  for (const { name, snapshot, input, outcome } of saved.handshakes) {
    const { child } = program(bindHandshakes(station)[name], { snapshot });
    expect(child.getSnapshot().context, name).toMatchObject(input);
    expect(await toPromise(child), name).toMatchObject(outcome);
  }
  await mesh.expectRecords();
  await mesh.expectPending();
  await stop(daemon);

  const manager = program(logic.manager, { snapshot: saved.manager.serving }).child;
  await serving(manager);
  await mesh.expectDelivering();
  await stop(manager);
});

it('the backup of release 92c0438 is restored, and its exported agent reads', async () => {
  const mesh = new MeshSample('92c0438');
  await mesh.cotal('restore mesh.backup --keep-credentials');
  await mesh.expireCredentials();
  await mesh.up();
  await mesh.expectRecords();
  await mesh.expectPending('bob.agent.json');
});

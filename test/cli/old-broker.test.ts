import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { findNatsServer } from '../../src/services/local/broker/nats-binary.ts';
import { Workstation } from '../support/workstation.ts';

it('the mesh runs on an old nats-server that the user chose, and up and doctor warn of the risk', async () => {
  const ws = new Workstation();
  onTestFinished(async () => expect(await ws.dispose()).toEqual([]));
  // The real server, with another version number in it.
  const { path, version } = await findNatsServer();
  const older = version.replace(/^2\.\d\d/, '2.13');
  const env = { COTAL_NATS_SERVER: join(ws.folder, 'nats-server') };
  writeFileSync(env.COTAL_NATS_SERVER, readFileSync(path, 'latin1').replaceAll(version, older), {
    encoding: 'latin1',
    mode: 0o755,
  });
  const risk = new RegExp(`nats-server ${older} may lose acknowledged posts.*crashes.*or later`);

  const started = await ws.run(['up', '--open', '--port', 0, '--detach'], { env });
  const adopted = await ws.run(['up', '--detach']);
  const doctor = await ws.run(['doctor']);
  expect((await ws.run(['down'])).code).toBe(0);
  expect([started.code, adopted.code, doctor.code]).toEqual([0, 0, 0]);
  for (const said of [started.stderr, adopted.stderr, doctor.stdout]) expect(said).toMatch(risk);
});

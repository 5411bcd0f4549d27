import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { buckets, LEASE_KEY } from '../../../src/domain/wire/subjects.ts';
import { readRow } from '../../../src/services/nats/rows/rows.ts';
import { Agent, texts } from '../../support/delivery/agent.ts';
import { type DaemonProcess, startProcess } from '../../support/delivery/daemon.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';

const QUICK = {
  COTAL_DELIVERY_LEASE_TTL_MS: '2000',
  COTAL_DELIVERY_LEASE_RENEW_MS: '300',
  COTAL_DELIVERY_LEASE_FENCE_MS: '1500',
  COTAL_DELIVERY_STANDBY_PROBE_MS: '50',
};
async function open(): Promise<Mesh> {
  const mesh = await startMesh({ leaseTtlMs: 2_000 });
  onTestFinished(() => mesh.dispose());
  return mesh;
}

/** No file of the process may grow: the kernel refuses its writes as it does on a full disk. */
const fillDisk = ({ process }: DaemonProcess) => execFileSync('prlimit', ['--pid', String(process.pid), '--fsize=0:0']);
const filesOf = (mesh: Mesh) => readdirSync(join(mesh.root, '.cotal')).filter((file) => file.startsWith('delivery'));

it('a daemon on a full disk fails to start, names the file it could not write, and leaves no lease or file', async () => {
  const mesh = await open();
  const daemon = startProcess(mesh, { env: { ...QUICK, COTAL_HOME: mesh.root } });
  onTestFinished(() => daemon.kill());
  daemon.process.kill('SIGSTOP');
  fillDisk(daemon);
  daemon.process.kill('SIGCONT');
  expect(await daemon.exit).toBe(1);
  const path = join(mesh.root, '.cotal', 'delivery.6d61696e.starting.');
  expect(daemon.stderr()).toContain(`✗ delivery: cannot write ${path}${daemon.process.pid}: EFBIG\n`);
  expect(filesOf(mesh)).toEqual([]);
  const connection = await mesh.connect('delivery');
  const row = await readRow({ connection, bucket: buckets(mesh.space).delivery, key: LEASE_KEY });
  expect(row).toEqual({ kind: 'absent', revision: 0 });
});

it('a daemon whose disk fills up keeps serving, and removes its process record when it stops', async () => {
  const mesh = await open();
  const [alice, bob] = [await Agent.add(mesh, 'alice'), await Agent.add(mesh, 'bob')];
  const daemon = startProcess(mesh, { env: { ...QUICK, COTAL_HOME: mesh.root } });
  onTestFinished(() => daemon.kill());
  await daemon.serving();
  fillDisk(daemon);
  await bob.join('team');
  await alice.post('team', { text: 'no room' });
  expect(texts(await bob.read(1, 20_000))).toEqual(['no room']);
  expect(await daemon.stop()).toBe(0);
  expect(filesOf(mesh).filter((file) => file.includes('.pid'))).toEqual([]);
});

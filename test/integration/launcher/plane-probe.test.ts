import type { NatsConnection } from '@nats-io/nats-core';
import { expect, it } from 'vitest';
import { planeProbe } from '../../../src/launcher/plane-probe.ts';
import { startMesh } from '../../support/mesh.ts';

it('the launcher’s health probes of daemon and manager share one broker connection, which is closed afterwards', async ({
  onTestFinished,
}) => {
  const mesh = await startMesh();
  onTestFinished(() => mesh.dispose());
  const connections: NatsConnection[] = [];
  const connectAs = async (principal: string) => {
    const credential = await mesh.credsFor('manager', { principal });
    const connection = await mesh.connect(credential);
    connections.push(connection);
    return { connection, publicKey: credential.publicKey };
  };
  const probe = planeProbe({ mesh: { connectAs }, space: mesh.space, timeoutMs: 5_000 });
  expect(await Promise.all([probe.look(), probe.manager()])).toEqual([
    { lease: { kind: 'absent' }, answers: [] },
    undefined,
  ]);
  await probe.close();
  expect(connections.map((connection) => connection.isClosed())).toEqual([true]);
});

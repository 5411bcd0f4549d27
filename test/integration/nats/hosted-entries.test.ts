import { jetstreamManager } from '@nats-io/jetstream';
import { expect, it, onTestFinished } from 'vitest';
import { HostedEntries } from '../../../src/services/nats/streams/hosted-entries.ts';
import { startMesh } from '../../support/mesh.ts';
import { memberNamed } from '../../support/period.ts';
import { until } from '../../support/until.ts';

it('the provider plane creates no duplicate entry when it stores a post again after the broker’s deduplication window', async () => {
  const mesh = await startMesh({ open: true });
  onTestFinished(mesh.dispose);
  const connection = await mesh.connect('delivery');
  const api = await jetstreamManager(connection);
  await api.streams.add({
    name: 'INBOX_main',
    subjects: ['cotal.main.dinbox.>'],
    allow_direct: true,
    duplicate_window: 100e6,
  });
  const dial = async () => ({ connection, publicKey: 'link' });
  const entries = new HostedEntries({ space: 'main', writer: 'test', timeoutMs: 10_000, renewAfterMs: 600_000, dial });
  const grant = { kind: 'grant', name: 'ann', allow: ['>'], issued: ['>'], revision: 1 } as const;
  const store = (msgId: string) =>
    entries.store({ member: memberNamed('ann'), grant, channel: 'hosted.a', msgId, seq: 1, post: new Uint8Array() });
  const isForgotten = async () =>
    !(await api.jetstream().publish('cotal.main.dinbox.x', '', { msgID: 'later' })).duplicate;
  await store('one');
  await isForgotten();
  await until(isForgotten, 'a later id expires');
  expect(await store('one')).toEqual({ kind: 'stored', entrySeq: 1 });
  expect(await store('two')).toEqual({ kind: 'stored', entrySeq: 4 });
});

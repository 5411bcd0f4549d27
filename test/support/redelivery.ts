/** Spares the minute after which the broker delivers the posts of a killed worker again. */
import { setTimeout as pause } from 'node:timers/promises';
import { jetstreamManager } from '@nats-io/jetstream';
import type { Member } from '../../src/domain/names.ts';
import { deliveryConsumer } from '../../src/domain/wire/subjects.ts';
import { spaceKeys } from '../../src/services/local/keys/auth-store.ts';
import { connectAsAnybody } from './lease-history.ts';

/** The agent must have no other reader. If the broker is too slow to notice, the posts come after the minute. */
export async function expireDeliveries({ root, url }: { root: string; url: string }, member: Member): Promise<void> {
  const connection = await connectAsAnybody({ url, keys: await spaceKeys({ root, space: 'main', create: false }) });
  try {
    const { consumers } = await jetstreamManager(connection, { timeout: 30_000 });
    const set = (ms: number) => consumers.update('DLV_main', deliveryConsumer(member), { ack_wait: ms * 1e6 });
    await set(10);
    await pause(700);
    await set(60_000);
  } finally {
    await connection.close();
  }
}

/** Says why the broker did not create a part of the store, with the remedy if a consumer's damaged files are in its way. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { CONSUMERS } from '../../services/local/broker/store-files/consumer-files.ts';
import { accountsOf } from '../../services/local/keys/auth-store.ts';
import { accountStores } from '../../services/local/workspace/workspace.ts';
import { describeFailure } from '../../services/nats/connection/driver-errors.ts';
import type { StoreAccess } from './store.ts';

/** @param part Such as `consumer fanout on CHAT_main`. */
export function whyUncreated(
  { root, keys }: Pick<StoreAccess, 'root' | 'keys'>,
  part: string,
  failure: { kind: string },
): string {
  const reason = describeFailure(failure);
  const [, consumer, stream] = /^consumer (\S+) on (\S+)$/.exec(part) ?? [];
  if (!consumer || !stream || !reason.includes('error creating store for consumer')) return reason;
  const folder = join(accountsOf(keys.space).plane, 'streams', stream, CONSUMERS, consumer);
  const own = join(accountStores(root), folder);
  const where = existsSync(own) ? own : `jetstream/${folder} in the broker's store_dir`;
  return `${reason}; unless the disk is full, that consumer's state is damaged: delete the folder ${where}`;
}

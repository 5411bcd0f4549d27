/** Brings the store of an existing space to this release's format, and tells the operator what follows from that. */
import type { Difference } from '../domain/wire/differences.ts';
import { FORMAT } from '../domain/wire/format.ts';
import { bucketStream, buckets } from '../domain/wire/subjects.ts';
import { natsLeaseRows } from '../services/nats/rows/lease-rows.ts';
import { type ProvisionOutcome, updateStore } from '../services/nats/streams/provision.ts';
import type { Journal } from '../services/ports.ts';
import { withBackupLink } from './backup/access.ts';
import { must, type StoreAccess, withStore } from './rebuild/store.ts';

export async function updateSpace(
  access: StoreAccess & { readonly journal: Journal },
  outdated: readonly Difference[],
): Promise<ProvisionOutcome> {
  const { journal } = access;
  const { space } = access.keys.space;
  const isFence = ({ of }: Difference): boolean => of === `stream ${bucketStream(buckets(space).delivery)}`;
  // The fence would stop the only daemon that serves.
  const mustWait = outdated.some(isFence) && (await isHeldByOlder(access));
  const due = outdated.filter((each) => !(mustWait && isFence(each)));
  const outcome = await withBackupLink(access, ({ api }) => updateStore(api, due));
  if (outcome.kind !== 'ready') return outcome;
  if (mustWait) journal.tell('up.format-waits', { space });
  if (due.some(isFence)) journal.tell('up.format-raised', { space, format: FORMAT });
  return outcome;
}

const isHeldByOlder = (access: StoreAccess): Promise<boolean> =>
  withStore(access, async ({ daemon, space }) => {
    const lease = must(await natsLeaseRows({ broker: daemon, space }).read(), 'row', 'absent', 'unreadable');
    return lease.kind === 'row' && (lease.row.format ?? 1) < FORMAT;
  });

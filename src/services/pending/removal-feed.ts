/** Reports every removal of entries, at the port through which all of them pass. So no caller can forget a cache. */
import { memberKey } from '../../domain/names.ts';
import type { Entries, Owned } from '../ports.ts';

/** What has left INBOX of one member: its entries at `seqs` or else up to `upTo`, as far as they are on `channel`. */
export interface Removed extends Partial<Owned> {
  readonly key: string;
  readonly upTo?: number;
  readonly channel?: string | undefined;
  /** False if the broker was silent or has refused. Any of those entries may then be left. */
  readonly isCertain: boolean;
}

export function withRemovalFeed(entries: Entries, report: (removed: Removed) => void): Entries {
  async function reported<Outcome extends { kind: string }>(
    removal: Promise<Outcome>,
    owners: readonly Pick<Removed, 'key' | 'seqs' | 'upTo'>[],
    channel?: string,
  ): Promise<Outcome> {
    const outcome = await removal.catch(() => undefined);
    for (const owner of owners) report({ ...owner, channel, isCertain: outcome?.kind === 'removed' });
    return outcome ?? removal;
  }
  return {
    ...entries,
    remove: (of) => reported(entries.remove(of), of.owners),
    purge: (of) => reported(entries.purge(of), [{ ...of, key: memberKey(of.member) }], of.channel),
    purgeOfAll: (of) => reported(entries.purgeOfAll(of), of.owners, of.channel),
  };
}

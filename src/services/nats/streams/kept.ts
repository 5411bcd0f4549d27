/** The port `Kept` on the stream INBOX. */
import { keptSubject, readKeptChild, readKeptOutcome } from '../../../domain/wire/kept.ts';
import type { StoredMessage } from '../../../domain/wire/stored.ts';
import { streams } from '../../../domain/wire/subjects.ts';
import type { Kept, KeptPage, Silent } from '../../ports.ts';
import type { GatedBroker } from '../connection/gated-broker.ts';
import { StreamStore } from './stream-store.ts';

export function natsKept({ broker, space }: { broker: GatedBroker; space: string }): Kept {
  const inbox = new StreamStore(broker, streams(space).inbox);

  async function readPage<T>(
    query: { filter: string; after: number; limit: number },
    read: (message: StoredMessage) => T | undefined,
  ): Promise<KeptPage<T> | Silent> {
    const page = await inbox.page(query);
    // A damaged message never becomes readable, and must not stop the daemon. The history may still have its post.
    if (page.kind === 'silent')
      return page.damaged ? { kind: 'read', items: [], upTo: query.after, more: false } : page;
    const items = page.messages.flatMap((message) => read(message) ?? []);
    return { kind: 'read', items, upTo: page.messages.at(-1)?.seq ?? query.after, more: page.pending > 0 };
  }

  return {
    children: (range) => readPage({ ...range, filter: keptSubject(space, { kept: 'child' }) }, readKeptChild),
    outcomes: ({ after, limit, ...address }) => {
      const filter = keptSubject(space, { ...address, kept: 'outcome' });
      return readPage({ filter, after, limit }, (message) => readKeptOutcome(space, message));
    },
    purge: ({ member, job, upTo }) => inbox.purge({ filter: keptSubject(space, { member, job }), upTo }),
  };
}

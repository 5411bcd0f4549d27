/**
 * The step of `cotal up` that brings back lost streams, buckets and consumers. An empty replacement would mislead the
 * daemon: a missing copy means "confirmed", and a missing membership "remove its posts". So the daemon is stopped
 * first, and the content is rebuilt from what is left. After a kill, the next `up` repeats all steps.
 */

import type { Numbers } from '../../domain/daemon/numbers.ts';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { bucketStream, buckets, FANOUT_CONSUMER, streams } from '../../domain/wire/subjects.ts';
import { clearStopped, isStopped } from '../../services/local/process-record.ts';
import { askLiveness } from '../../services/nats/rails/liveness.ts';
import type { Journal } from '../../services/ports.ts';
import { stopOf } from '../stopper.ts';
import {
  completeAgents,
  grantedMembers,
  localAgents,
  restoreConsumers,
  restoreGrants,
  restoreLifecycles,
} from './agents.ts';
import { emptiedStreams, lostConsumers } from './damage.ts';
import { keepLosses, readLosses } from './losses.ts';
import { lowerCursors, resetMarks, restoreEntries, restoreMemberships, resumeWriter } from './pending.ts';
import { PRINCIPAL, type Store, type StoreAccess, withStore } from './store.ts';

export interface RebuildOptions extends StoreAccess {
  readonly numbers: Numbers;
  readonly journal: Journal;
  /** Whether the saved settings say that the store was complete once. */
  readonly wasCreated: boolean;
  /** The parts of the layout that do not exist. */
  readonly missing: readonly string[];
  /** Creates these, empty. */
  create(): Promise<void>;
  /** Throws if what looks lost may only be out of reach. */
  confirm?(): Promise<void>;
}

const ASK_DAEMONS_MS = 250;
const ofBucket = (bucket: string): string => `stream ${bucketStream(bucket)}`;

export function createOrRebuild(options: RebuildOptions): Promise<void> {
  const { journal } = options;
  return withStore(options, async (store) => {
    const { rebuilding, lost } = readLosses(store);
    const parts = [...new Set([...(rebuilding?.parts ?? []), ...(await lostParts(store, options))])];
    if (parts.length === 0) return options.create();
    await options.confirm?.();
    const at = rebuilding?.at ?? Date.now();
    keepLosses(store, { version: 1, lost, rebuilding: { parts, at } });
    journal.tell('up.rebuilding', { parts: parts.join(', ') });
    await stopWriters(store, options);
    await options.create();
    for await (const [part, what] of rebuild(store, new Set(parts), at)) {
      journal.tell('up.lost', { part, what });
      lost.push({ part, what, at: Date.now() });
    }
    keepLosses(store, { version: 1, lost });
  });
}

async function lostParts(store: Store, { missing, wasCreated, journal }: RebuildOptions): Promise<string[]> {
  const { presence, acl } = buckets(store.space);
  if (!wasCreated && localAgents(store).length === 0 && (await store.state(bucketStream(acl))).messages === 0)
    return [];
  // Presence is kept in memory: every start of the broker loses it.
  const parts = missing.filter((part) => part !== ofBucket(presence));
  try {
    parts.push(...(await emptiedStreams(store)));
    if (parts.length === 0) parts.push(...(await lostConsumers(store)));
  } catch (error) {
    // One unreadable row must not keep all other members from being served.
    journal.tell('up.unchecked', { reason: messageOf(error) });
  }
  return parts;
}

async function stopWriters({ root, space, manager }: Store, { numbers, journal }: RebuildOptions): Promise<void> {
  for (const what of ['delivery', 'manager'] as const) {
    const name = { root, space, what };
    const staysStopped = isStopped(name);
    const { end, message } = await stopOf({ root, space, numbers, journal }, what);
    if (end !== 'stopped' && end !== 'absent') throw new Plane3Error('down.failed', { target: what, reason: message });
    if (!staysStopped) clearStopped(name);
  }
  const others = await askLiveness({
    connection: manager.connection,
    space,
    principal: PRINCIPAL,
    timeoutMs: ASK_DAEMONS_MS,
  });
  if (others.length > 0) throw new Plane3Error('up.rebuild-served', { space });
}

/** Each step may need the results of those before it. Yields what is lost for good, with its part. */
async function* rebuild(store: Store, parts: ReadonlySet<string>, at: number): AsyncGenerator<[string, string]> {
  const [stream, bucket] = [streams(store.space), buckets(store.space)];
  const [chat, inbox, dlv] = [`stream ${stream.chat}`, `stream ${stream.inbox}`, `stream ${stream.dlv}`];
  const [auth, acl, members] = [ofBucket(bucket.auth), ofBucket(bucket.acl), ofBucket(bucket.members)];
  if (parts.has(auth)) {
    const unknown = await restoreLifecycles(store);
    yield [
      auth,
      'the records of sessions, of retired agents (they stay revoked) and of agents without a credential in this workspace',
    ];
    if (unknown.length > 0) yield [auth, `the keys of ${unknown.join(', ')}, who can no longer be changed or retired`];
  }
  if (parts.has(acl)) {
    const unknown = await restoreGrants(store);
    if (unknown.length > 0) yield [acl, `the permissions of ${unknown.join(', ')}; retire and add them again`];
  }
  if (parts.has(chat)) {
    await lowerCursors(store, at);
    yield [chat, 'the history of the channels or its end, and posts that were not yet copied for their members'];
  }
  if (parts.has(chat) || parts.has(`consumer ${FANOUT_CONSUMER} on ${stream.chat}`)) await resumeWriter(store);
  if (parts.has(members)) {
    await restoreMemberships(store);
    yield [
      members,
      'memberships that had no pending post and were not made with "cotal join"; these agents have to join again',
    ];
  }
  if (parts.has(dlv)) await resetMarks(store, 'lost');
  if (parts.has(inbox)) {
    await restoreEntries(store);
    const { messages, last_seq } = await store.state(stream.chat);
    if (parts.has(chat) || messages < last_seq)
      yield [inbox, 'pending posts that were neither in DLV nor in the history of their channel'];
  }
  await restoreConsumers(store, await (parts.has(dlv) ? grantedMembers(store) : completeAgents(store)));
  const withoutSource: [string, string][] = [
    [ofBucket(bucket.channels), 'the classes and descriptions of channels; all are durable until "cotal channel set"'],
    [`stream ${stream.timers}`, 'all armed timers'],
    [`stream ${stream.timerRequests}`, 'timers that were requested and not yet armed'],
  ];
  yield* withoutSource.filter(([part]) => parts.has(part));
}

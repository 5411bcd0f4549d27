/**
 * Watches a bucket and knows how far it is behind. A watch is fed by one replica, which may lag behind the leader, or
 * stand still without missing a heartbeat. Therefore the leader is asked for the last row
 * (docs/decisions/replicated-reads.md).
 */
import { bucketStream, keySubject } from '../../../domain/wire/subjects.ts';
import type { Silent } from '../../ports.ts';
import { type GatedBroker, silence } from '../connection/gated-broker.ts';
import { isDamaged } from '../streams/last-messages.ts';
import { readByLeader } from '../streams/leader-reads.ts';
import { StreamStore } from '../streams/stream-store.ts';
import { type SeenRow, watchBucket } from './bucket-watch.ts';

export interface FollowedBucket {
  /**
   * Resolves once every row that existed at the call was reported. `silent`: that is not known, or the watch was lost.
   */
  caughtUp(): Promise<{ kind: 'told' } | Silent>;
  stop(): void;
}

/** `lost` ends the watch. It is also called if a row that the leader has does not arrive within `broker.timeoutMs`. */
export function followBucket(
  broker: GatedBroker,
  bucket: string,
  listener: { row(seen: SeenRow): void; lost(why: string): void },
): FollowedBucket {
  const stream = bucketStream(bucket);
  let told = 0;
  let waiting: { readonly revision: number; pass(): void }[] = [];
  let alarm: NodeJS.Timeout | undefined;
  const { promise: bound, resolve: bind } = Promise.withResolvers<void>();
  /** The keys that were reported, until they have been compared with those of the bucket. */
  let reported: Set<string> | undefined = new Set();
  let over: Silent | undefined;
  /** Ends the calls of `caughtUp` that have no answer yet. */
  const asking = new Set<(answer: Silent) => void>();

  const watch = watchBucket(
    broker,
    { bucket, filter: '>', from: 'all' },
    {
      row: (seen) => {
        listener.row(seen);
        reported?.add(seen.key);
        told = Math.max(told, seen.revision);
        for (const { revision, pass } of waiting) if (revision <= told) pass();
        waiting = waiting.filter(({ revision }) => revision > told);
        wake();
      },
      bound: bind,
      lost,
    },
  );

  /** Restarts the time limit of the waiting callers: `timeoutMs` after the last row that arrived. */
  function wake(): void {
    clearTimeout(alarm);
    if (waiting.length > 0) alarm = setTimeout(() => lost('it does not come as far as its stream'), broker.timeoutMs);
  }
  function lost(why: string): void {
    end(`${bucket}: ${why}`);
    listener.lost(`${bucket}: ${why}`);
  }
  function end(why: string): void {
    // A request to the leader may still be pending. With this value its caller does not wait for a row afterwards.
    told = Number.POSITIVE_INFINITY;
    waiting = [];
    wake();
    void watch.stop();
    over ??= { kind: 'silent', why };
    for (const answer of asking) answer(over);
  }

  async function reached(): Promise<{ kind: 'told' } | Silent> {
    const last = await readByLeader(broker, stream, { last_by_subj: keySubject(bucket, '>') });
    if (last.kind !== 'found' && last.kind !== 'absent') return silence(last);
    const revision = last.kind === 'absent' ? 0 : last.message.seq;
    if (revision > told) {
      await new Promise<void>((pass) => {
        waiting.push({ revision, pass });
        wake();
      });
    }
    return reported === undefined ? { kind: 'told' } : reportSkipped(reported);
  }

  /** A consumer silently skips a row that the broker cannot read. It is reported without data, and so as unreadable. */
  async function reportSkipped(keys: ReadonlySet<string>): Promise<{ kind: 'told' } | Silent> {
    const store = new StreamStore(broker, stream);
    const count = keys.size;
    const info = await store.info();
    if (info.kind !== 'reply') return silence(info);
    if (info.value.state.messages > count) {
      const head = keySubject(bucket, '');
      const listed = await store.subjects(`${head}>`);
      if (listed.kind !== 'read') return silence(listed);
      const skipped = [...listed.subjects.keys()]
        .map((subject) => subject.slice(head.length))
        .filter((key) => !keys.has(key));
      const reads = await Promise.all(skipped.map(async (key) => ({ key, read: await store.last(head + key) })));
      for (const { key, read } of reads) {
        if (over !== undefined || keys.has(key) || read.kind === 'absent') continue;
        if (read.kind === 'found') listener.row({ ...read.message, key, revision: read.message.seq });
        else if (isDamaged(read)) listener.row({ key, revision: 0, data: new Uint8Array(), header: () => '' });
        else return silence(read);
      }
    }
    reported = undefined;
    return { kind: 'told' };
  }

  return {
    // Not a race with one promise for the end: that would keep every answer in memory until then.
    caughtUp: () =>
      new Promise((answer, fail) => {
        if (over !== undefined) return answer(over);
        asking.add(answer);
        void bound
          .then(reached)
          .then(answer, fail)
          .finally(() => asking.delete(answer));
      }),
    stop: () => end('nobody follows it'),
  };
}

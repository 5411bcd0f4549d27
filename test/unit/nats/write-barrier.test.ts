/** Writes that are stored in their turn or never, over a stream that stores what it is told to, when it is told to. */
import { expect, it } from 'vitest';
import type { BatchOutcome, EachOutcome, Outgoing } from '../../../src/services/nats/streams/batch.ts';
import { WriteBarrier } from '../../../src/services/nats/streams/write-barrier.ts';
import type { Silent } from '../../../src/services/ports.ts';

const message = (subject: string): Outgoing => ({ subject, data: new Uint8Array() });
const silent = { kind: 'silent', why: 'timeout' } as const;

/** A stream with sequences, and a network that may keep what is sent. */
function fixture() {
  const stored: string[] = [];
  const kept: (() => void)[] = [];
  let seq = 0;
  let keeps = false;
  const refusals: EachOutcome[] = [];
  const put = ({ subject, expectLastSeq }: Outgoing): EachOutcome => {
    const refusal = refusals.shift();
    if (refusal !== undefined) return refusal;
    if (expectLastSeq !== undefined && expectLastSeq !== seq) return { kind: 'conflict' };
    stored.push(subject);
    return { kind: 'stored', seq: ++seq };
  };
  const send = async <T>(work: () => T): Promise<T | Silent> => {
    if (!keeps) return work();
    kept.push(work);
    return silent;
  };
  const broker = {
    each: (messages: readonly Outgoing[]) => send(() => messages.map(put)),
    batch: (messages: readonly Outgoing[]) =>
      send((): BatchOutcome => {
        const [head, ...rest] = messages;
        const first = head === undefined ? undefined : put(head);
        if (first?.kind !== 'stored') return first?.kind === 'duplicate' ? { kind: 'duplicate' } : (first ?? silentOne);
        for (const each of rest) put(each);
        return { kind: 'stored', lastSeq: first.seq + rest.length, count: messages.length };
      }),
    api: async () => silent,
  };
  return {
    /** What was stored, a barrier as one. */
    stored: () => stored.filter((subject, i) => subject !== 'barrier' || stored[i - 1] !== 'barrier'),
    refusals,
    fence: new WriteBarrier({ broker, stream: 'S', subject: 'barrier' }),
    /** Somebody else's. */
    steer: () => put(message('steered')),
    keep: () => {
      keeps = true;
    },
    release: () => {
      keeps = false;
      for (const work of kept.splice(0)) work();
    },
    pass: () => {
      keeps = false;
    },
  };
}
const silentOne: BatchOutcome = { kind: 'unanswered', why: 'timeout' };

it('while all writes succeed, the daemon writes only one barrier message (which blocks delayed writes) to a stream', async () => {
  const { fence, stored } = fixture();
  expect(await fence.batch([message('a'), message('b')])).toMatchObject({ kind: 'stored', lastSeq: 18 });
  expect(await fence.each([message('c'), message('d')])).toEqual([
    { kind: 'stored', seq: 19 },
    { kind: 'stored', seq: 20 },
  ]);
  expect(await fence.batch([message('e')])).toMatchObject({ lastSeq: 21 });
  expect(await fence.barrier()).toEqual({ kind: 'stands' });
  expect(stored()).toEqual(['barrier', 'a', 'b', 'c', 'd', 'e']);
});

it.each([
  ['a batch', (fence: WriteBarrier) => fence.batch([message('late'), message('later')])],
  ['single messages', (fence: WriteBarrier) => fence.each([message('late'), message('later')])],
])(
  'once the daemon has written a new barrier message, the stream does not store the late arrival of %s that timed out',
  async (_what, send) => {
    const { fence, stored, keep, pass, release } = fixture();
    await fence.batch([message('a')]);
    keep();
    expect(await send(fence)).toEqual(silent);
    pass();
    expect(await fence.barrier()).toEqual({ kind: 'stands' });
    release();
    expect(stored()).toEqual(['barrier', 'a', 'barrier']);
    expect(await fence.batch([message('b')])).toMatchObject({ kind: 'stored' });
  },
);

it('a write that timed out is still stored if it reaches the stream before the daemon’s next barrier message', async () => {
  const { fence, stored, keep, release } = fixture();
  await fence.barrier();
  keep();
  await fence.batch([message('late')]);
  release();
  await fence.barrier();
  expect(stored()).toEqual(['barrier', 'late', 'barrier']);
});

it('every write to a stream reports a timeout while the barrier message that must precede it gets no answer', async () => {
  const { fence, keep } = fixture();
  keep();
  expect(await fence.barrier()).toEqual(silent);
  expect(await fence.batch([message('a')])).toEqual(silent);
  expect(await fence.each([message('a')])).toEqual(silent);
});

it('every write to a stream is reported as denied when the daemon may not publish the barrier message that must precede it', async () => {
  const { fence, refusals } = fixture();
  const denied = { kind: 'denied', subject: 'barrier', operation: 'publish' } as const;
  refusals.push(denied, denied, denied);
  expect(await fence.batch([message('a')])).toEqual(denied);
  expect(await fence.each([message('a'), message('b')])).toEqual([denied, denied]);
  expect(await fence.barrier()).toEqual(denied);
});

it('the daemon retries a write that hit a sequence conflict because somebody else wrote to the stream', async () => {
  const { fence, stored, steer } = fixture();
  await fence.batch([message('a')]);
  steer();
  expect(await fence.batch([message('b')])).toMatchObject({ kind: 'stored' });
  steer();
  expect(await fence.each([message('c'), message('d')])).toMatchObject([{ kind: 'stored' }, { kind: 'stored' }]);
  // What came right behind the steered one found its own turn.
  expect(stored()).toEqual(['barrier', 'a', 'steered', 'barrier', 'b', 'steered', 'd', 'barrier', 'c']);
});

it('the daemon’s write to a stream is still stored after three sequence conflicts in a row', async () => {
  const { fence, refusals } = fixture();
  const conflict = { kind: 'conflict' } as const;
  // A turn is of sixteen messages, of which the first one decides.
  const turn = Array.from({ length: 16 }, (_, n) => ({ kind: 'stored', seq: n + 1 }) as const);
  refusals.push(...turn, conflict, ...turn, conflict, ...turn, conflict, ...turn);
  expect(await fence.batch([message('a')])).toMatchObject({ kind: 'stored', lastSeq: 1 });
  refusals.push(conflict, ...turn, conflict, ...turn, conflict, ...turn);
  expect(await fence.each([message('b')])).toEqual([{ kind: 'stored', seq: 2 }]);
});

it('when the broker refuses one message of a write as too large, the other messages are still stored in the stream', async () => {
  const { fence, refusals, stored } = fixture();
  await fence.barrier();
  refusals.push({ kind: 'refused', code: 10_054, message: 'too large' });
  expect(await fence.each(['a', 'b', 'c'].map(message))).toMatchObject([
    { kind: 'refused' },
    { kind: 'stored' },
    { kind: 'stored' },
  ]);
  expect(stored()).toEqual(['barrier', 'b', 'c']);
});

it('the stream’s write fence throws when it is asked to send more than 16 messages in parallel', async () => {
  const { fence } = fixture();
  await expect(fence.each(Array.from({ length: 17 }, () => message('a')))).rejects.toThrow('17 messages side by side');
});

it('a write to a stream reports a timeout, without a retry, when one message times out and the next hits a sequence conflict', async () => {
  const { fence, stored, refusals } = fixture();
  await fence.barrier();
  const unanswered = { kind: 'unanswered', why: 'timeout' } as const;
  refusals.push(unanswered, { kind: 'conflict' });
  expect(await fence.each([message('a'), message('b')])).toEqual([unanswered, unanswered]);
  expect(stored()).toEqual(['barrier']);
});

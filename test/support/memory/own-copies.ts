/** The client's `OwnCopies` in memory: the pulls of a member, and what it does with a copy. */
import type { OwnCopies, PulledCopy } from '../../../src/client/reading/copies.ts';
import type { Member } from '../../../src/domain/names.ts';
import { readCopy } from '../../../src/domain/wire/copy.ts';
import { deliveryConsumer } from '../../../src/domain/wire/subjects.ts';
import type { PullEnd } from '../../../src/services/nats/streams/pull.ts';
import { ACK_WAIT_MS, type Delivered } from './consumer.ts';
import { type Line, TIMEOUT_MS } from './line.ts';

/** @param delivered Called at the broker, for each copy that it sends. */
export function memoryOwnCopies(line: Line, member: Member, delivered = (_copy: PulledCopy) => {}) {
  const { deliveries, space } = line.broker;
  const consumer = deliveries.of(member);

  const acknowledge = async (work: () => void) => {
    const outcome = await line.request((answer) => {
      work();
      answer({ kind: 'confirmed' });
    });
    return outcome.kind === 'silent' ? { kind: 'unanswered', why: outcome.why } : outcome;
  };

  const giveBack = (copySeq: number, delayMs: number) => {
    consumer.giveBack(copySeq, delayMs);
    // A world's clock jumps from timer to timer, so the end of the delay needs one.
    if (delayMs > 0) void line.pause(delayMs).then(() => consumer.tick());
  };

  const read = ({ seq: copySeq, deliveries: count, behind, subject, header, data }: Delivered) => {
    const { channel, seq, generation, msg } = readCopy(space, subject, header, data).copy;
    const copy: PulledCopy = {
      channel,
      seq,
      generation,
      copySeq,
      deliveries: count,
      behind,
      epoch: {},
      confirm: () => acknowledge(() => deliveries.confirm(member, copySeq)),
      giveBack: (delayMs) => acknowledge(() => giveBack(copySeq, delayMs)),
      extend: () => line.send(() => consumer.extend(copySeq)),
    };
    return { msg, copy };
  };

  /** As `startPull` with `imported`: a waiting request only learns that there is a copy, and a second one takes it. */
  const pull: OwnCopies['pull'] = (asked) => {
    const end = Promise.withResolvers<void>();
    let phase: 'waiting' | 'taking' | 'asking' | 'over' = asked.waitMs > 0 ? 'waiting' : 'asking';
    let stopWaiting = () => {};
    const finish = (how: PullEnd) => {
      if (phase === 'over') return;
      phase = 'over';
      stopHearing();
      end.resolve();
      asked.end(how);
    };
    const stopHearing = line.listen(() => stopWaiting());
    const take = () =>
      line.send((back) => {
        const taken = consumer.take(asked.batch).map(read);
        for (const [at, { msg, copy }] of taken.entries()) {
          delivered(copy);
          back(() => {
            if (phase === 'over') return;
            asked.copy(msg, copy);
            if (at + 1 === asked.batch) finish('full');
          });
        }
        if (taken.length < asked.batch) back(() => finish('empty'));
      });
    const wait = () =>
      line.send((back) => {
        const hasCopy = () => {
          if (phase !== 'waiting') return;
          phase = 'taking';
          take();
        };
        stopWaiting = consumer.wait(() => back(hasCopy));
        void line.pause(asked.waitMs).then(() => stopWaiting() && back(() => finish('empty')));
      });
    if (phase === 'waiting') wait();
    else take();
    void line.pause(asked.waitMs + TIMEOUT_MS).then(() => finish('lost'));
    return {
      taking: () => (phase === 'taking' ? end.promise : undefined),
      cancel: async () => {
        if (phase === 'over' || (phase !== 'waiting' && line.isUp)) return end.promise;
        finish('cancelled');
        await acknowledge(() => stopWaiting());
      },
    };
  };

  return {
    member,
    durable: deliveryConsumer(member),
    ackWaitMs: ACK_WAIT_MS,
    extendEveryMs: ACK_WAIT_MS / 4,
    pull,
    missing: async () => undefined,
    unconfirmed: async () => (await line.request((answer) => answer(consumer.info()))).unconfirmed,
  };
}

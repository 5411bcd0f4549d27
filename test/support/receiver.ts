/** Posts, copies that count what is done with them, and a receiver for both. */

import { Patience } from '../../src/client/patience.ts';
import type { Confirmed, PulledCopy } from '../../src/client/reading/copies.ts';
import { LiveQueue, type Uncopied } from '../../src/client/reading/live-queue.ts';
import { Receiver, type ReceiverPorts } from '../../src/client/reading/receiver.ts';
import type { Message } from '../../src/domain/wire/message.ts';

export const post = (id: string, { from = 'local.alice', channel = 'team' } = {}): Message => ({
  id,
  ts: 1,
  space: 'main',
  from: { id: from, name: 'Alice' },
  channel,
  parts: [{ kind: 'text', text: id }],
});

export const uncopied = (message: Message, seq: number | null = null): Uncopied => ({ message, seq, copy: 'none' });

export interface TestCopy extends PulledCopy {
  confirmed: number;
  givenBack: number;
}
export const copyOf = (
  copySeq: number,
  more: { redelivered?: boolean; answer?: Confirmed; generation?: number; seq?: number } = {},
): TestCopy => {
  const copy: TestCopy = {
    channel: 'team',
    seq: more.seq ?? 100 + copySeq,
    generation: more.generation ?? 1,
    copySeq,
    deliveries: more.redelivered === true ? 2 : 1,
    behind: 0,
    extend: () => {},
    confirmed: 0,
    givenBack: 0,
    confirm: async () => {
      copy.confirmed++;
      return more.answer ?? { kind: 'confirmed' };
    },
    giveBack: async () => {
      copy.givenBack++;
    },
  };
  return copy;
};

export function receiverOf({ waitingLive = 100, ...more }: Partial<ReceiverPorts> & { waitingLive?: number } = {}) {
  const seen = { dropped: 0 };
  const live = new LiveQueue({ limit: waitingLive, dropped: () => void seen.dropped++ });
  const receiver = new Receiver({
    patience: new Patience(
      () => {},
      () => false,
    ),
    beforeClose: (attempt) => attempt(),
    remembered: 100,
    live,
    announced: () => {},
    isJoined: () => true,
    isLeaving: () => false,
    ...more,
  });
  const takeAll = () => {
    const all = [];
    for (let next = receiver.take('none'); next !== undefined; next = receiver.take('none')) all.push(next);
    return all;
  };
  return { receiver, live, seen, takeAll };
}

/** A reader whose pull waits at the broker, and is never answered. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { createActor } from 'xstate';
import type { AgentConnection } from '../../../src/client/agent-connection.ts';
import type { OwnCopies, PulledCopy } from '../../../src/client/reading/copies.ts';
import { Inbox } from '../../../src/client/reading/inbox.ts';
import type { Message } from '../../../src/domain/wire/message.ts';
import { copyOf, post, receiverOf, uncopied } from '../../support/receiver.ts';

function reader() {
  const now = vi.spyOn(performance, 'now').mockReturnValue(1);
  const stored: [Message, PulledCopy][] = [];
  let waits = 0;
  const pull: OwnCopies['pull'] = ({ waitMs, copy, end }) => {
    if (waitMs > 1_000) {
      waits++;
      return { taking: () => undefined, cancel: async () => end('cancelled') };
    }
    const answered = new Promise((resolve) => setImmediate(resolve)).then(() => {
      const next = stored.shift();
      if (next !== undefined) copy(...next);
      end(next === undefined ? 'empty' : 'full');
    });
    return { taking: () => undefined, cancel: () => answered };
  };
  const { receiver, live } = receiverOf({ announced: () => inbox.wake() });
  const inbox: Inbox = new Inbox({
    link: {
      isUp: () => true,
      broker: { timeoutMs: 5_000 },
    } as AgentConnection,
    daemon: { request: async () => ({ kind: 'silent', why: 'no daemon' }) },
    copies: {
      member: { owner: 'local', actor: 'bob', uid: 'u' },
      durable: 'bob',
      extendEveryMs: 15_000,
      pull,
    } as OwnCopies,
    receiver,
    live,
    space: 'main',
    member: 'local.bob',
    closed: () => null,
  });
  const reading = createActor(inbox.machine());
  inbox.attach(reading.start());
  onTestFinished(() => {
    reading.stop();
    now.mockRestore();
  });
  const hasWaited = async (ms: number): Promise<void> => {
    await vi.waitUntil(() => waits > 0, { timeout: 60_000 });
    now.mockReturnValue(1 + ms);
  };
  return { inbox, receiver, stored, hasWaited };
}

it('the client’s inbox returns a live post at once, while its request for copies still waits at the broker', async () => {
  const { inbox, receiver, hasWaited } = reader();
  const taking = inbox.take({ waitMs: 60_000 });
  await hasWaited(2_000);
  receiver.offerUncopied(uncopied(post('a')));
  expect((await taking).posts).toMatchObject([{ message: { id: 'a' } }]);
});

it('the client’s inbox sends the broker a new pull request when an expected copy has not arrived in time', async () => {
  const { inbox, stored, hasWaited } = reader();
  const next = inbox.read({ follow: true }).next();
  await hasWaited(2_000);
  stored.push([post('a'), copyOf(1)]);
  inbox.overdue();
  expect((await next).value).toMatchObject({ message: { id: 'a' }, durable: true });
});

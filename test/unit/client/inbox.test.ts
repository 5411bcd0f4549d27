/** A reader whose broker hands out one copy for each pull, and never answers a pull that waits. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { createActor } from 'xstate';
import type { AgentConnection } from '../../../src/client/agent-connection.ts';
import type { OwnCopies, PulledCopy } from '../../../src/client/reading/copies.ts';
import { Inbox } from '../../../src/client/reading/inbox.ts';
import type { Message } from '../../../src/domain/wire/message.ts';
import { copyOf, post, receiverOf, uncopied } from '../../support/receiver.ts';

/** @param perPull The most copies that the broker hands out for one pull. */
function reader(perPull = 1) {
  const now = vi.spyOn(performance, 'now').mockReturnValue(1);
  const stored: [Message, PulledCopy][] = [];
  const batches: number[] = [];
  let waits = 0;
  const pull: OwnCopies['pull'] = ({ batch, waitMs, copy, end }) => {
    batches.push(batch);
    if (waitMs > 1_000) {
      waits++;
      return { taking: () => undefined, cancel: async () => end('cancelled') };
    }
    const answered = new Promise((resolve) => setImmediate(resolve)).then(() => {
      const taken = stored.splice(0, Math.min(batch, perPull));
      for (const next of taken) copy(...next);
      end(taken.length === 0 ? 'empty' : 'full');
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
  return { inbox, reading, receiver, stored, batches, hasWaited };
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

it('a take that loses its connection gives back what it has gathered, since the grant may have been narrowed', async () => {
  const { inbox, reading, stored, batches } = reader();
  const gathered = [copyOf(1), copyOf(2)];
  stored.push([post('a'), gathered[0]], [post('b'), gathered[1]]);
  const taking = inbox.take({ limit: 3 });
  while (batches.length < 3) await new Promise(setImmediate);
  reading.send({ type: 'connection.lost' });
  reading.send({ type: 'connection.restored' });
  await new Promise(setImmediate);
  stored.push([post('b'), copyOf(2, { redelivered: true })]);
  expect((await taking).posts.map(({ message, attempt }) => [message.id, attempt])).toEqual([['b', 1]]);
  expect(gathered.map(({ givenBack }) => givenBack)).toEqual([1, 1]);
});

/** A reader that has confirmed enough posts of a backlog to count as fast, and now has one more. */
async function fastReader(options = {}) {
  const scene = reader();
  const copies = Array.from({ length: 30 }, (_, at) => Object.assign(copyOf(at + 1), { behind: 29 - at }));
  scene.stored.push(...copies.map((copy, at) => [post(`p${at}`), copy]));
  const posts = scene.inbox.read({ follow: true, ...options });
  for (let taken = 0; taken < 16; taken++) await (await posts.next()).value.confirm();
  const current = (await posts.next()).value;
  scene.batches.length = 0;
  return { ...scene, posts, current, nextCopy: copies[17] };
}

it.each([
  [{}, [13]],
  [{ limit: 19 }, [2]],
  [{ limit: 17 }, []],
])('a fast reader with %o pulls %j beside its confirmation, as it would after it', async (options, expected) => {
  const { current, batches } = await fastReader(options);
  void current.confirm();
  void current.confirm();
  expect(batches).toEqual(expected);
});

it('a fast reader pulls a backlog 64 copies at a time, and gets each post once and in order', async () => {
  const { inbox, stored, batches } = reader(200);
  const ids = Array.from({ length: 200 }, (_, at) => `p${at}`);
  stored.push(...ids.map((id, at) => [post(id), Object.assign(copyOf(at + 1), { behind: 199 - at })]));
  const got = [];
  for await (const each of inbox.read({ follow: true })) {
    got.push(each.message.id);
    await each.confirm();
    if (each.message.id === ids.at(-1)) break;
  }
  expect([got, Math.max(...batches)]).toEqual([ids, 64]);
});

it('a live post keeps its turn between the pulls of a fast reader', async () => {
  const { current, posts, receiver, batches } = await fastReader();
  receiver.offerUncopied(uncopied(post('live')));
  await current.confirm();
  expect([batches, (await posts.next()).value.message.id]).toEqual([[], 'live']);
});

it('a copy that was pulled beside a confirmation goes back if the reader does not come for it', async () => {
  const { current, nextCopy } = await fastReader();
  await current.confirm();
  await vi.waitUntil(() => nextCopy.givenBack > 0, { timeout: 60_000 });
  expect(nextCopy).toMatchObject({ givenBack: 1, confirmed: 0 });
});

it('a confirmation after the end of its read pulls nothing', async () => {
  const { current, posts, inbox, batches } = await fastReader();
  await posts.return();
  inbox.open();
  await current.confirm();
  expect(batches).toEqual([]);
});

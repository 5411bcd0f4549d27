/** Helpers for the tests in which something is missing from the stores, and must not be taken for confirmed. */
import { type Member, memberKey } from '../../src/domain/names.ts';
import { ann, type startReader } from './reader.ts';

export type Reader = Awaited<ReturnType<typeof startReader>>;

/** The `aside` of a request that has no turn to give up. */
export const aside = <T>(awaited: Promise<T>): Promise<T> => awaited;

/** Starts another daemon on the same stores. */
export async function restart(reader: Reader): Promise<Reader> {
  reader.clock.advance(1_000);
  return { ...reader, ...(await reader.start()) };
}

/** The daemon scans the stores for these members, and their lanes recover. */
export async function scan({ serving, recover }: Reader, members: readonly Member[] = [ann]): Promise<void> {
  await serving.scan.read(members.map(memberKey), new AbortController().signal);
  for (const member of members) await recover(member);
}

/** The member reads and confirms until nothing more comes. Returns the posts that it got, each once and ascending. */
export async function receiveAll({ broker, run, remove, hear }: Reader, member = ann): Promise<number[]> {
  const posts = new Set<number>();
  for (;;) {
    await run();
    await remove();
    await run();
    const copies = broker.deliveries.take(member, 1_000);
    if (copies.length === 0) return [...posts].sort((a, b) => a - b);
    for (const { seq, data } of copies) {
      posts.add(Number(JSON.parse(Buffer.from(data).toString()).msg.id.slice(1)));
      broker.deliveries.confirm(member, seq);
      hear(seq, member);
    }
  }
}

/** The same with a new daemon, which knows only what the stores hold. */
export async function receiveAfterRestart(reader: Reader, member = ann): Promise<number[]> {
  const next = await restart(reader);
  await next.recover(member);
  return receiveAll(next, member);
}

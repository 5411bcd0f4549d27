/** Keeps the broker busy with every kind of change to a stream's files. */
import { Random } from '../../src/torture/random.ts';
import { connectAsAnybody } from './lease-history.ts';

const LOOPS = 8;
const POSTS_PER_SHORT_SUBJECT = 10;

/**
 * Runs several loops of random requests in the space `main`. After some hundred answers it calls `interrupt`, which has to
 * end the broker, while the other loops go on.
 */
export async function busyStore(mesh, seed: number, interrupt: () => Promise<void>): Promise<void> {
  const connection = await connectAsAnybody(mesh);
  const random = new Random(seed);
  const below = (limit: number): number => random.below(limit);
  const ask = async (subject: string, data: string | Buffer) =>
    (await connection.request(subject, data, { timeout: 60_000 })).json();
  const api = (subject: string, body: object) => ask(`$JS.API.STREAM.${subject}`, JSON.stringify(body));
  const streams = { CHAT_main: 'cotal.main.chat', INBOX_main: 'cotal.main.dinbox', DLV_main: 'cotal.main.dlv' };
  // nats-server 2.15.1 can hang when it trims a subject from which a message was deleted (docs/reference/failures.md).
  // So in CHAT, only the posts of "short" subjects are deleted. Those get too few posts to be trimmed.
  let shortPosts = 0;
  const shortName = (): string => `short.${seed}-${Math.floor(shortPosts++ / POSTS_PER_SHORT_SUBJECT)}`;

  async function deleteOne(stream: string, from: number, isErased: boolean): Promise<void> {
    const nextShort = { seq: from, next_by_subj: `${streams.CHAT_main}.short.*` };
    const seq = stream === 'CHAT_main' ? (await api(`MSG.GET.${stream}`, nextShort)).message?.seq : from;
    if (seq !== undefined) await api(`MSG.DELETE.${stream}`, { seq, no_erase: !isErased });
  }

  async function change(): Promise<void> {
    const [stream, prefix] = Object.entries(streams)[below(3)];
    const name = stream === 'CHAT_main' && below(3) === 0 ? shortName() : `load.${below(4)}`;
    const subject = `${prefix}.${name}`;
    const { seq, error } = await ask(subject, Buffer.alloc(below(5) === 0 ? below(900_000) : below(600), 'load'));
    if (error !== undefined) throw new Error(error.description);
    await ask(`$KV.cotal_lanes_main.load${below(4)}`, Buffer.alloc(below(30_000), 'row'));
    const kind = below(200);
    if (kind < 40) await deleteOne(stream, seq - below(Math.min(seq, 40)), kind <= 2);
    else if (kind < 44) await api(`PURGE.${stream}`, { filter: subject, keep: below(3) });
    else if (kind < 46) await api(`PURGE.${stream}`, { seq: Math.max(2, seq - below(30)) });
    else if (kind === 46) await api(`PURGE.${stream}`, {});
  }

  let left = 100 + below(200);
  const due = Promise.withResolvers<void>();
  async function loop(): Promise<void> {
    for (;;) {
      await change();
      if (--left === 0) due.resolve();
    }
  }
  const loops = Array.from({ length: LOOPS }, loop);
  await Promise.race([due.promise, ...loops]);
  await interrupt();
  await connection.close();
  await Promise.allSettled(loops);
}

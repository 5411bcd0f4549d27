/** Keeps the broker busy with every kind of change to a stream's files. */
import { Random } from '../../src/torture/random.ts';
import { connectAsAnybody } from './lease-history.ts';

const LOOPS = 8;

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
  // So a post of CHAT is only deleted if it has a subject of its own.
  const deletablePosts: number[] = [];
  let ownSubjects = 0;

  async function deleteOne(stream: string, newest: number, isErased: boolean): Promise<void> {
    const seq =
      stream === 'CHAT_main'
        ? deletablePosts.splice(below(deletablePosts.length), 1)[0]
        : newest - below(Math.min(newest, 40));
    if (seq !== undefined) await api(`MSG.DELETE.${stream}`, { seq, no_erase: !isErased });
  }

  async function change(): Promise<void> {
    const [stream, prefix] = Object.entries(streams)[below(3)];
    const hasOwnSubject = stream === 'CHAT_main' && below(4) === 0;
    const subject = hasOwnSubject ? `${prefix}.own.${seed}-${ownSubjects++}` : `${prefix}.load.${below(4)}`;
    const { seq, error } = await ask(subject, Buffer.alloc(below(5) === 0 ? below(900_000) : below(600), 'load'));
    if (error !== undefined) throw new Error(error.description);
    if (hasOwnSubject) deletablePosts.push(seq);
    await ask(`$KV.cotal_lanes_main.load${below(4)}`, Buffer.alloc(below(30_000), 'row'));
    const kind = below(200);
    if (kind < 40) await deleteOne(stream, seq, kind <= 2);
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

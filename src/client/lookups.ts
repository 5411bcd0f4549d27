import type { Message } from '../domain/wire/message.ts';
import type { ArgsOf, DataOf, PostState } from '../domain/wire/rail.ts';
import { batched, fits } from './batches.ts';
import { type AskDaemon, ifKnown } from './daemon.ts';

/** The posts that have an id or reply to it. `after`: up to where they were read. `isCut`: one was too large. */
export interface ThreadRead {
  readonly items: { seq: number; msg: Message }[];
  after: number;
  isCut: boolean;
}
type Wanted = { id: string; after: number };

export class Lookups {
  readonly #ask: AskDaemon;

  constructor(ask: AskDaemon) {
    this.#ask = ask;
  }

  /** Who takes direct posts under this name. */
  readonly address = batched<void, DataOf<'directAddress'>>(async (name, calls) =>
    Array(calls.length).fill(await this.#ask('directAddress', { name })),
  );

  /** The state of a direct post to this name. An earlier daemon knows only whether its recipient is gone. */
  readonly state = batched<number, PostState>(async (to, seqs) => {
    const answer = await ifKnown(this.#ask('postStates', { to, seqs }));
    if (answer !== undefined) return answer.states;
    const { joinCursor = Number.POSITIVE_INFINITY } = (await this.address(to)).agent ?? {};
    return seqs.map((seq) => (seq <= joinCursor ? { state: 'gone', why: 'recipient' } : { state: 'absent' }));
  });

  /** Reads the history of a channel to its end. */
  readonly history = batched<Wanted, ThreadRead>((...batch) => this.#threads(false, ...batch));

  /** The same among the agent's pending and parked posts. An earlier daemon shows none. */
  readonly pending = batched<Wanted, ThreadRead>((...batch) => this.#threads(true, ...batch));

  /** Whether a copy is still there. */
  readonly isPending = batched<ArgsOf<'checkCopy'>, boolean>(async (_, copies) => {
    const answer = copies.length > 1 ? await ifKnown(this.#ask('checkCopies', { copies })) : undefined;
    const pending = answer?.pending ?? [];
    for (const copy of copies.slice(pending.length)) pending.push((await this.#ask('checkCopy', copy)).pending);
    return pending;
  });

  async #threads(pending: boolean, channel: string, wanted: Wanted[], isAwaited: (at: number) => boolean) {
    // The daemon would refuse the whole batch for one bad id.
    const reads = wanted.map(
      ({ id, after }): ThreadRead => ({ items: [], after, isCut: typeof id !== 'string' || !fits(id) }),
    );
    /** Pages on while any of these is awaited. False if the daemon does not know the operation. */
    const read = async (ats: number[], pageAfter: (after: number) => Promise<DataOf<'readThread'> | undefined>) => {
      const byId = new Map<string | undefined, ThreadRead[]>();
      for (const at of ats) byId.set(wanted[at]?.id, [...(byId.get(wanted[at]?.id) ?? []), reads[at] as ThreadRead]);
      const all = [...byId.values()].flat();
      for (let more = true; more && ats.some(isAwaited); ) {
        const page = await pageAfter(Math.min(...all.map(({ after }) => after)));
        if (page === undefined) return false;
        for (const item of page.items) {
          const readers = [...new Set([item.msg.id, item.msg.replyTo])].flatMap((id) => byId.get(id) ?? []);
          for (const { items, after } of readers) if (item.seq > after) items.push(item);
        }
        for (const each of all) {
          each.isCut ||= page.omitted?.some(({ seq }) => seq > each.after) === true;
          each.after = Math.max(each.after, page.after);
        }
        more = page.more;
      }
      return true;
    };
    const named = new Map(wanted.flatMap(({ id }, at) => (reads[at]?.isCut ? [] : [[at, id]])));
    const isRead = await read([...named.keys()], (after) =>
      ifKnown(this.#ask('readThreads', { channel, ids: [...named.values()], after, pending })),
    );
    for (const [at, id] of isRead || pending ? [] : named) {
      await read([at], (after) => this.#ask('readThread', { channel, id, after }));
    }
    return reads;
  }
}

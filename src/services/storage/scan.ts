/** Reads every message of CHAT, INBOX and DLV, a page at a time. Needs no daemon. */
import { type Holding, inDelivery, inHistory } from '../../domain/storage/holding.ts';
import type { Frontier, Selection } from '../../domain/storage/purge-plan.ts';
import type { StoredMessage } from '../../domain/wire/stored.ts';
import { chatSubject, streams } from '../../domain/wire/subjects.ts';
import type { GatedBroker } from '../nats/connection/gated-broker.ts';
import { StreamStore } from '../nats/streams/stream-store.ts';
import { must } from './must.ts';

const PAGE = 1_000;

export interface ScanPorts {
  readonly broker: GatedBroker;
  readonly space: string;
  /** Is told each step, and which fraction of it is done. */
  readonly progress?: (step: string, done?: number) => void;
}

export async function frontierOf(broker: GatedBroker, space: string): Promise<Frontier> {
  const last = async (stream: string) =>
    must(await new StreamStore(broker, stream).info(), 'reply').value.state.last_seq;
  const name = streams(space);
  return { dlv: await last(name.dlv), inbox: await last(name.inbox), chat: await last(name.chat) };
}

/** @param only Saves reading the history of other posts. */
export async function scanStore(
  { broker, space, progress }: ScanPorts,
  take: (holding: Holding) => void,
  only: Selection = {},
): Promise<void> {
  const now = await frontierOf(broker, space);
  const scan = async (
    what: string,
    stream: string,
    range: { filter: string; after: number; upTo: number },
    read: (message: StoredMessage) => Holding | undefined,
  ) => {
    const store = new StreamStore(broker, stream);
    let count = 0;
    for (let { after } = range; after < range.upTo;) {
      const limit = Math.min(PAGE, range.upTo - after);
      const page = await store.page({ filter: range.filter, after, limit });
      // Nobody can be given what the broker cannot read.
      if (page.kind === 'silent' && page.damaged) return;
      const { messages, pending } = must(page, 'read');
      for (const holding of messages.map(read)) if (holding !== undefined) take(holding);
      count += messages.length;
      if (count > 0) progress?.(`reading the ${what}`, count / (count + pending));
      after = (pending > 0 ? messages.at(-1)?.seq : undefined) ?? range.upTo;
    }
  };
  const name = streams(space);
  const { sender = '*.*', channel, post } = only;
  // A filter for all of a sender's subjects would miss the invalid ones that the broker's index lacks.
  const filter = channel === undefined ? '>' : chatSubject(space, sender, channel);
  await scan('history', name.chat, { filter, after: (post ?? 1) - 1, upTo: post ?? now.chat }, inHistory);
  await scan('pending posts', name.inbox, { filter: '>', after: 0, upTo: now.inbox }, (each) =>
    inDelivery(space, 'dinbox', each),
  );
  await scan('copies', name.dlv, { filter: '>', after: 0, upTo: now.dlv }, (each) => inDelivery(space, 'dlv', each));
}

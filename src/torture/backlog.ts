/** Finds out what is still pending at the end of a fault run. Only leaders count: a replica may be behind. */
import { z } from 'zod';
import { barrierSubject, FANOUT_CONSUMER, streams } from '../domain/wire/subjects.ts';
import type { GatedBroker } from '../services/nats/connection/gated-broker.ts';
import { StreamStore } from '../services/nats/streams/stream-store.ts';

export interface Backlog {
  /** The last sequence of CHAT. */
  readonly lastSeq: number;
  /** Posts up to there that the writer has not passed. */
  readonly posts: number;
  readonly entries: number;
  readonly copies: number;
  /** Subjects of some of the entries and copies. */
  readonly owed: string[];
}

const writerSchema = z.looseObject({ ack_floor: z.looseObject({ stream_seq: z.number() }) });

export const isEmpty = (backlog: Backlog | undefined): backlog is Backlog =>
  backlog !== undefined && backlog.posts + backlog.entries + backlog.copies === 0;

/**
 * Reads the stores in the order in which a post moves through them, so that none slips between two reads. The writer's
 * own count of pending posts is not used: just after an election it lacks those that the new leader has committed.
 * @returns undefined if a leader did not answer
 */
export async function readBacklog(broker: GatedBroker, space: string): Promise<Backlog | undefined> {
  const { chat, inbox, dlv } = streams(space);
  const posts = await new StreamStore(broker, chat).info();
  if (posts.kind !== 'reply') return undefined;
  const writer = await broker.api(`CONSUMER.INFO.${chat}.${FANOUT_CONSUMER}`, {}, writerSchema);
  if (writer.kind !== 'reply') return undefined;
  const entries = await new StreamStore(broker, inbox).subjects('>');
  const copies = await new StreamStore(broker, dlv).subjects('>');
  if (entries.kind !== 'read' || copies.kind !== 'read') return undefined;
  copies.subjects.delete(barrierSubject(space));
  const lastSeq = posts.value.state.last_seq;
  return {
    lastSeq,
    posts: Math.max(0, lastSeq - writer.value.ack_floor.stream_seq),
    entries: sum(entries.subjects),
    copies: sum(copies.subjects),
    owed: [...entries.subjects.keys(), ...copies.subjects.keys()].slice(0, 20),
  };
}

const sum = (subjects: ReadonlyMap<string, number>): number =>
  [...subjects.values()].reduce((total, count) => total + count, 0);

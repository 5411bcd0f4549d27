/**
 * Stores a peer's answers: acknowledgements (rule 7) and the results of invocations (rule 11). One that has arrived
 * counts even if its connection ends before its turn. Acks that were waiting together share one batch. During a replay
 * they are part of the next page's batch.
 */
import { messageOf } from '../../domain/errors/catalogue.ts';
import type { AckFrame, FrameOf } from '../../domain/provider/frames.ts';
import { type Ack, type AckOutcome, acknowledging, ackOutcome } from '../engine/acks.ts';
import { deliveredMark } from '../engine/deliveries.ts';
import { settleInvocation } from '../engine/invocations.ts';
import type { Row } from '../storage/port.ts';
import type { Attached } from './attached.ts';
import { closeForgotten, isUnsettled } from './departures.ts';
import { pageWith, remember, replay } from './replay.ts';
import { type NodeState, storageCode } from './state.ts';
import type { Highest } from './window.ts';

/** Keeps the list of a batch well below D1's limit of 2 MB for a parameter. */
const BATCH_ACKS = 2_000;

export interface Answer<F> {
  readonly attached: Attached;
  readonly frame: F;
  /** The provider that the connection spoke for when the frame arrived. */
  readonly provider: string | undefined;
}

export interface WaitingAck extends Answer<AckFrame> {
  /** What had been written under the acknowledged name when the frame arrived. */
  readonly highest: Highest;
  /** Frees the frame's place in the queue. */
  handled(): void;
}

const providerOf = (node: NodeState, { attached, provider }: Answer<unknown>): string | undefined =>
  attached.isGone ? provider : node.policy.providerNameForConnection(attached);

export async function takeAcks(node: NodeState, waiting: readonly WaitingAck[]): Promise<void> {
  node.freshBudget();
  for (const { handled } of waiting) handled();
  const bySender = new Map<string, WaitingAck[]>();
  for (const ack of waiting) {
    const sender = `${ack.attached.connection} ${ack.provider}`;
    bySender.getOrInsert(sender, []).push(ack);
  }
  for (const same of bySender.values()) await takeFrom(node, same);
}

async function takeFrom(node: NodeState, waiting: readonly WaitingAck[]): Promise<void> {
  const [first] = waiting;
  const provider = first && providerOf(node, first);
  if (first === undefined || provider === undefined) return;
  const { attached } = first;
  const all = merged(waiting);
  try {
    if (!attached.window.isKnown) await remember(node, attached);
    for (let from = 0; from < all.length; from += BATCH_ACKS) {
      const acks = all.slice(from, from + BATCH_ACKS);
      const take = (results: readonly (readonly Row[])[]) => note(node, attached, waiting, ackOutcome(acks, results));
      const statements = acknowledging(node.engine, node.at(provider), acks, isUnsettled(node, attached, provider));
      if (!(await pageWith(node, attached, { statements, take }))) {
        const written = attached.unmarked;
        const marks = written.length > 0 ? [deliveredMark(node.engine, written)] : [];
        take(await node.bounded(node.engine.storage.batch([...statements, ...marks])));
        attached.unmarked = [];
      }
    }
    replay(node, attached);
  } catch (error) {
    failed(node, first, error);
  }
}

function note(node: NodeState, attached: Attached, waiting: readonly WaitingAck[], outcome: AckOutcome): void {
  if (!outcome.isOnline) return closeForgotten(node, attached);
  for (const { agent, cursor } of outcome.cursors) attached.window.acknowledged(agent, cursor);
  for (const each of outcome.beyond) node.journal.tell('ack.dropped', { ...node.names(attached), ...each });
  for (const name of outcome.unknown) {
    const id = waiting.find(({ frame }) => frame.agent === name)?.frame.id;
    node.refuse(attached, id, 'agent_not_found', 'the acknowledged agent is not one of this provider');
  }
}

/**
 * Acks are cumulative, so among those that this connection has certainly written, the highest stands for all. A higher
 * ack is judged on its own, because it is dropped as a whole if it is above everything that was sent.
 */
function merged(waiting: readonly WaitingAck[]): readonly Ack[] {
  const acks = new Map<string, Ack>();
  for (const { frame, highest } of waiting) {
    const { agent, up_to_seq: upTo } = frame;
    const key = JSON.stringify([agent, highest.agent, upTo <= highest.seq ? 'written' : upTo]);
    if (upTo > (acks.get(key)?.upTo ?? -1))
      acks.set(key, { agent, upTo, written: highest.seq, writtenTo: highest.agent });
  }
  return [...acks.values()];
}

export async function takeResult(node: NodeState, answer: Answer<FrameOf<'action.result'>>): Promise<void> {
  const { attached, frame } = answer;
  const provider = providerOf(node, answer);
  if (provider === undefined)
    return node.refuse(
      attached,
      frame.id,
      'provider_not_registered',
      'node.register has not succeeded on this connection',
    );
  node.freshBudget();
  const end = 'output' in frame ? 'output' : 'error';
  try {
    const result = { invocation: frame.invocation_id, end, value: frame[end] } as const;
    if ((await node.bounded(settleInvocation(node.engine, node.at(provider), result))) === 'unknown')
      node.refuse(attached, frame.id, 'invocation_not_found', 'no open invocation of that id went to this provider');
    else node.reply(attached, frame.id ?? node.host.newId('srv'), { invocation_id: frame.invocation_id });
  } catch (error) {
    failed(node, answer, error);
  }
}

function failed(
  node: NodeState,
  { attached, frame }: Answer<AckFrame | FrameOf<'action.result'>>,
  error: unknown,
): void {
  node.journal.tell('storage.failed', { ...node.names(attached), frame: frame.type, reason: messageOf(error) });
  node.refuse(attached, frame.id, storageCode(error), 'the answer could not be stored');
}

/**
 * Replay (rule 6): sends stored rows to a connection, page by page. Each connection has at most one such job (its pump)
 * in the node's queue. The job sends one page and then lets others run.
 *
 * One round trip reads a page and marks the previous one as delivered. There is no await between the result and the
 * writing of its frames. A pump stops at the first frame that cannot be written, when no waiting identity has room in
 * the window, and after the maximum number of pages per wake-up. The alarm continues it.
 */

import { messageOf } from '../../domain/errors/catalogue.ts';
import { type Delivery, passedEmpty, wrote } from '../../domain/provider/delivery.ts';
import { byteLength } from '../../domain/provider/names.ts';
import { deliveryText } from '../dialect/dialect.ts';
import { agentsOf, certify } from '../engine/certify.ts';
import {
  agentsWithRows,
  type DueRow,
  duePage,
  markDelivered,
  type Page,
  unacknowledged,
  type Wanted,
} from '../engine/deliveries.ts';
import type { ProviderAt } from '../engine/engine.ts';
import type { Row, Statement } from '../storage/port.ts';
import type { Attached } from './attached.ts';
import type { NodeState } from './state.ts';

type Entry = readonly [agent: string, delivery: Delivery];

/** Older peers do not declare identities: all agents of the provider are ready once it is. */
export async function readyUndeclared(
  node: NodeState,
  attached: Attached,
  at: ProviderAt,
  known: ReadonlySet<string> = new Set(),
): Promise<void> {
  if (attached.mode !== 'immediate') return;
  const agents = (await node.bounded(agentsOf(node.engine, at))).filter((agent) => !known.has(agent));
  if (agents.length === 0) return;
  const certificates = await node.bounded(certify(node.engine, at, agents));
  if (attached.mode === 'immediate') node.ready.certify(attached.connection, certificates);
}

/** Queues the pump of a connection, unless it is queued already. */
export function pump(node: NodeState, attached: Attached): void {
  const { connection } = attached;
  if (node.pumping.has(connection)) return;
  if (sendable(node, attached).length === 0) {
    if (attached.unmarked.length === 0) return;
    // Acknowledgements will come that can mark these rows too. If none comes, the alarm does.
    if (node.ready.wanting(connection).length > 0) return node.watch(node.host.now() + node.limits.againMs);
  }
  if (node.pages >= node.limits.pagesPerWake) {
    node.watch(node.host.now());
    return;
  }
  node.pumping.add(connection);
  node.host.background(
    node.queue.push(async () => {
      node.pumping.delete(connection);
      node.freshBudget();
      if ((await page(node, attached, sendable(node, attached))) === 'more') pump(node, attached);
    }),
  );
}

/** The identities with unfinished delivery that have room in the window. */
const sendable = (node: NodeState, { connection, window }: Attached): readonly Entry[] =>
  node.ready.wanting(connection).filter(([agent]) => !window.holdsBack(node.limits, agent));

/** Sends what a live identity has missed, before a higher row of it is written. */
export async function drain(node: NodeState, attached: Attached, agent: string): Promise<void> {
  for (let pages = 0; pages < 4; pages += 1) {
    const delivery = node.ready.of(attached.connection, agent);
    if (delivery.phase !== 'Live' || !delivery.dirty || attached.window.holdsBack(node.limits, agent)) return;
    if ((await page(node, attached, [[agent, delivery]])) === 'stopped') return;
  }
}

/** Acknowledgements that are stored in the same batch as the next page. */
export interface Riding {
  readonly statements: readonly Statement[];
  /** Receives their results before any frame of the page is written. */
  take(results: readonly (readonly Row[])[]): void;
}

/**
 * Sends a page and stores acknowledgements in the same batch. Returns false if no page is due; the caller must then
 * store them separately. Rejects if the batch failed: then nothing was acknowledged.
 */
export async function pageWith(node: NodeState, attached: Attached, riding: Riding): Promise<boolean> {
  const wanting = sendable(node, attached);
  const isDue = wanting.length > 0 && wanting.length <= node.limits.pageRows && attached.window.isKnown;
  if (!isDue || attached.provider === undefined || !isDeliverable(node, attached)) return false;
  await page(node, attached, wanting, riding);
  return true;
}

/** Sends one page for some of the waiting identities. After `stopped`, an ack, a register or the alarm continues. */
async function page(
  node: NodeState,
  attached: Attached,
  wanting: readonly Entry[],
  riding?: Riding,
): Promise<'more' | 'stopped'> {
  const provider = attached.provider;
  const isFenced = () => attached.provider?.name !== provider?.name || !isDeliverable(node, attached);
  if (provider === undefined || isFenced()) return 'stopped';
  const at = node.at(provider.name);
  node.pages += 1;
  try {
    if (wanting.length === 0) {
      await mark(node, attached);
      return 'stopped';
    }
    if (!attached.window.isKnown) await remember(node, attached);
    if (attached.isProbeDue(wanting.length, node.limits.pageRows)) {
      const withRows = await node.bounded(agentsWithRows(node.engine, wanting.map(wantedOf)));
      if (isFenced()) return 'stopped';
      passEmpty(
        node,
        attached,
        wanting.filter(([agent]) => !withRows.has(agent)),
      );
      return 'more';
    }
    const taken = wanting.slice(0, node.limits.pageRows);
    const written = attached.unmarked;
    const asked = {
      wanted: taken.map(wantedOf),
      rows: node.limits.pageRows,
      written,
      riding: riding?.statements ?? [],
    };
    const due = await node.bounded(duePage(node.engine, at, asked));
    attached.unmarked = [];
    riding?.take(due.riding);
    if (written.length > 0) await node.steps.at('replay.marked');
    await node.steps.at('replay.read');
    if (isFenced()) return 'stopped';
    const { sent, ended } = write(node, attached, taken, due.pages);
    attached.unmarked = sent;
    await node.steps.at('replay.sent');
    // The next acknowledgement or page marks these rows; the alarm does if neither comes.
    if (ended === 'stopped') node.watch(node.host.now() + node.limits.againMs);
    return ended;
  } catch (error) {
    node.journal.tell('replay.failed', { ...node.names(attached), reason: messageOf(error) });
    node.watch(node.host.now() + node.limits.againMs);
    if (riding !== undefined) throw error;
    return 'stopped';
  }
}

/** Marks the rows of the last page as delivered, if neither a page nor an acknowledgement has done it. */
export async function mark(node: NodeState, attached: Attached): Promise<void> {
  if (attached.unmarked.length === 0) return;
  await node.bounded(markDelivered(node.engine, attached.unmarked));
  attached.unmarked = [];
  await node.steps.at('replay.marked');
}

const passEmpty = (node: NodeState, attached: Attached, empty: readonly Entry[]): void =>
  node.ready.keep(
    attached.connection,
    empty.map(([agent]) => [agent, passedEmpty(node.ready.of(attached.connection, agent))]),
  );

const isDeliverable = (node: NodeState, attached: Attached): boolean =>
  node.policy.gate(attached, node.host.now(), node.limits) === undefined;

/**
 * A replaying identity wants every row above the last one sent. A live one wants queued rows only, including those that
 * were sent but not marked yet.
 */
const wantedOf = ([agent, { phase, base, sent }]: Entry): Wanted =>
  phase === 'Replaying' ? { agent, after: sent, again: true } : { agent, after: base, again: false };

/** Writes the frames of a page synchronously. Returns the queued rows to be marked as delivered. */
function write(
  node: NodeState,
  attached: Attached,
  taken: readonly Entry[],
  pages: readonly Page[],
): { readonly sent: readonly string[]; readonly ended: 'more' | 'stopped' } {
  const sent: string[] = [];
  const kept: Entry[] = [];
  let isClosed = false;
  let isMoving = false;
  for (const [index, [agent]] of taken.entries()) {
    const rows = pages[index];
    let delivery = node.ready.of(attached.connection, agent);
    if (rows === undefined || delivery.phase === 'NotReady' || isClosed) continue;
    for (const row of rows) {
      if (row.seq > delivery.sent) {
        const given = give(node, attached, row);
        isClosed = given === 'closed';
        if (given !== 'written') break;
        delivery = wrote(delivery, row.seq);
      }
      if (row.queued) sent.push(row.id);
      isMoving = true;
    }
    if (rows.length === 0) {
      delivery = passedEmpty(delivery);
      isMoving = true;
    }
    kept.push([agent, delivery]);
  }
  node.ready.keep(attached.connection, kept);
  // An identity that filled the page and has no room is left out of the next one, which then holds the others' rows.
  isMoving ||= pages.includes(undefined) && kept.some(([agent]) => attached.window.holdsBack(node.limits, agent));
  return { sent, ended: isMoving && !isClosed ? 'more' : 'stopped' };
}

/** Writes one frame if the window has room for it. */
function give(node: NodeState, attached: Attached, row: DueRow): 'written' | 'no_room' | 'closed' {
  const text = deliveryText(attached.dialect, row.frame);
  const bytes = byteLength(text);
  if (!attached.window.has(node.limits, row.agent, bytes)) return 'no_room';
  if (!attached.socket.send(text)) return 'closed';
  attached.window.wrote(row.frame, bytes);
  return 'written';
}

/**
 * Rebuilds the window after the node lost its memory, from rows that are delivered but not acknowledged. For a
 * replaying identity only those that were sent on this socket count.
 */
async function remember(node: NodeState, attached: Attached): Promise<void> {
  const written = node.ready.agents(attached.connection).map((agent) => {
    const { phase, sent } = node.ready.of(attached.connection, agent);
    return { agent, upTo: phase === 'Replaying' ? sent : Number.MAX_SAFE_INTEGER };
  });
  const rows = await node.bounded(unacknowledged(node.engine, written, node.limits.windowFrames));
  for (const { agent, seq, bytes } of rows) attached.window.outstanding(agent, seq, bytes);
  attached.window.remembered();
}

/**
 * Removes posts from history, entries and copies. Nothing is remembered: whatever is left after an interruption is found
 * by the next purge. Entries and copies are removed by their member's lane, since the reader may have them in memory.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { memberOf, principalOf } from '../../domain/names.ts';
import type { UsageTable } from '../../domain/storage/holding.ts';
import { type Frontier, type MemberDrop, PurgePlan, type Selection } from '../../domain/storage/purge-plan.ts';
import { idText } from '../../domain/terminal-text.ts';
import { DROP_MAX } from '../../domain/wire/ops/admin.ts';
import type { ArgsOf } from '../../domain/wire/rail.ts';
import { streams } from '../../domain/wire/subjects.ts';
import { StreamStore } from '../nats/streams/stream-store.ts';
import { must } from './must.ts';
import { frontierOf, type ScanPorts, scanStore } from './scan.ts';
import { writerBacklog } from './store-size.ts';

/** `broker` has the permissions of the profile `storage`. */
export interface PurgePorts extends ScanPorts {
  /** Sends `dropEntries` to the daemon. Resolves with the reason if that was not done. */
  ask(args: ArgsOf<'dropEntries'>): Promise<string | undefined>;
}

/** Entries of one request. Each takes a sync, and until the last one their member gets no post and no other review. */
const STEP = 128;
/** A post can move while it is being removed: it is handed off, parked, or copied for a member that has just joined. */
const PASSES = 5;
/** A lane answers between two steps, which can take longer than one request waits. */
const ATTEMPTS = 3;
const RETRY_MS = 100;

/** What a purge would remove now. */
export async function planPurge(
  ports: ScanPorts,
  selection: Selection,
  frontier?: Frontier,
  done?: PurgePlan,
): Promise<PurgePlan> {
  const plan = new PurgePlan(selection, frontier ?? (await frontierOf(ports.broker, ports.space)), done);
  await scanStore(ports, (holding) => plan.add(holding), selection);
  const found = plan.usage.rows.map(({ sender, channel }) => `${sender} on ${channel}`);
  if (selection.post !== undefined && found.length > 1) {
    throw new Plane3Error('purge.ambiguous', { post: selection.post, found: found.join(', ') });
  }
  if (selection.post !== undefined && plan.hosted.size > 1) {
    const ids = [...plan.hosted].map(
      ([id, key]) => `${idText(id)} (${key ? `for ${principalOf(memberOf(key))}` : 'parked'})`,
    );
    throw new Plane3Error('purge.ambiguous', {
      post: selection.post,
      found: `${found.join()}, with ${ids.join(' and ')}`,
    });
  }
  return plan;
}

/** Removes the selected posts that exist now, until a pass through the store finds none. Returns what they took. */
export async function purge(ports: PurgePorts, selection: Selection): Promise<UsageTable> {
  const nobody = { member: `local.nobody.${'0'.repeat(26)}`, channel: 'none' };
  const reason = await ports.ask({ ...nobody, upTo: 0, entries: [], copies: [], erase: false });
  if (reason !== undefined) throw new Plane3Error('purge.no-daemon', { reason });
  const frontier = await frontierOf(ports.broker, ports.space);
  await untilCopied(ports, Math.min(frontier.chat, selection.post ?? frontier.chat));
  const first = await planPurge(ports, selection, frontier);
  // A hosted message that arrives meanwhile may have the same number.
  const [id] = first.hosted.keys();
  const same = selection.post === undefined ? selection : { ...selection, id };
  for (let [plan, pass] = [first, 0]; plan.usage.total.bytes > 0; pass++) {
    if (pass === PASSES) throw new Plane3Error('purge.unfinished', { reason: 'some of the posts are still stored' });
    await remove(ports, plan, selection.post !== undefined);
    plan = await planPurge(ports, same, frontier, plan);
  }
  return first.usage;
}

/** The writer may have a post in memory, and reports one that CHAT loses before it as discarded. */
async function untilCopied({ broker, space }: PurgePorts, seq: number): Promise<void> {
  for (let last = { floor: -1, at: 0 }; ; await pause(RETRY_MS)) {
    const { floor, posts } = await writerBacklog(broker, space);
    if (floor >= seq || posts === 0) return;
    if (floor > last.floor) last = { floor, at: performance.now() };
    if (performance.now() - last.at > 3 * broker.timeoutMs) {
      throw new Plane3Error('purge.unfinished', { reason: `the delivery daemon does not fan out ${posts} posts` });
    }
  }
}

async function remove(ports: PurgePorts, plan: PurgePlan, erase: boolean): Promise<void> {
  const { broker, space, progress } = ports;
  progress?.('removing the history');
  const [chat, inbox] = [new StreamStore(broker, streams(space).chat), new StreamStore(broker, streams(space).inbox)];
  must(await chat.remove(plan.posts, { erase }), 'removed');
  for (const [filter, upTo] of plan.subjects) must(await chat.purge({ filter, upTo }), 'removed');
  // The daemon would remove a body together with its last entry, but not erase it.
  must(await inbox.remove([...plan.parked, ...(erase ? plan.bodies : [])], { erase }), 'removed');
  const { drops } = plan;
  const total = drops.reduce((sum, { entries }) => sum + entries.length + 1, 0);
  let done = 0;
  const dropped = (count: number): void => {
    done += count;
    progress?.('removing the pending posts', done / total);
  };
  if (total > 0) dropped(0);
  for (const each of drops) await dropOne(ports, each, erase, dropped);
  must(await inbox.remove(plan.bodies.flatMap((seq) => [seq, seq + 1])), 'removed');
}

/**
 * The reader fills the member's window again after each request. So the newest entries go first, and the oldest, which
 * have the copies, last.
 */
async function dropOne(
  ports: PurgePorts,
  { entries, upTo, copies, ...target }: MemberDrop,
  erase: boolean,
  dropped: (count: number) => void,
) {
  while (entries.length > STEP) {
    await drop(ports, { ...target, entries: entries.splice(-STEP), upTo: 0, copies: [], erase });
    dropped(STEP);
  }
  await drop(ports, { ...target, entries, upTo, copies: copies.slice(0, DROP_MAX), erase });
  dropped(entries.length + 1);
}

async function drop(ports: PurgePorts, args: ArgsOf<'dropEntries'>): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const reason = await ports.ask(args);
    if (reason === undefined) return;
    if (attempt === ATTEMPTS) throw new Plane3Error('purge.unfinished', { reason });
  }
}

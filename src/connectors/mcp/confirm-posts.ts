/** Confirms posts of the record: through its copy if the server has one, and through the daemon if the post is ahead. */
import { setTimeout as pause } from 'node:timers/promises';
import { type Confirmed, Plane3Error } from '../../client/client.ts';
import type { WithAgent } from '../connection.ts';
import { statesOf } from './held-check.ts';
import type { HoldReports } from './hold-reports.ts';
import type { HoldingConnection } from './holding-connection.ts';
import type { PostRecord } from './post-record.ts';
import { entryOf, isHeld, type RecordedPost } from './post-state.ts';

/** How long a confirmation waits for the connection, which a restart or a narrowed grant cuts. */
const RECONNECT_MS = 5_000;

interface Parts {
  readonly withAgent: WithAgent;
  readonly record: PostRecord;
  readonly connection: HoldingConnection;
  readonly reports: HoldReports;
}

/**
 * Confirming again is safe.
 * @param names Receipts, or ids that only one of the posts has.
 * @throws Plane3Error `mcp.not-held` before anything is confirmed; `mcp.unconfirmed` if the broker does not answer;
 *   `mcp.pending-again` if the daemon says that a post is still pending, as after a restore.
 */
export async function confirmPosts(parts: Parts, names: readonly string[]): Promise<void> {
  const { record, connection, reports } = parts;
  const chosen = names.map((name) => record.withName(name));
  const outcomes = await Promise.all(chosen.map((post) => confirmCopy(connection, post)));
  // `noted` means that the copy was gone. Only the daemon can tell whether a post without a copy is still pending.
  const unacknowledged = chosen.filter((_, at) => outcomes[at] === undefined || outcomes[at].kind === 'noted');
  const pendingAgain = await confirmByDaemon(parts, unacknowledged).finally(() => {
    void reports.report();
    return connection.closeIfIdle();
  });
  // A call of `inbox` may have marked these posts as withdrawn meanwhile. The model has confirmed them, so it needs no notice.
  record.markEndsReported(record.withdrawn.filter((item) => chosen.some((post) => post.item === item)));
  const failed = outcomes.find((outcome) => outcome?.kind === 'unanswered');
  if (failed !== undefined) throw new Plane3Error('mcp.unconfirmed', { reason: failed.why });
  if (pendingAgain > 0) throw new Plane3Error('mcp.pending-again', { count: pendingAgain });
}

/** Returns undefined if the server has no copy of the post. */
async function confirmCopy(connection: HoldingConnection, post: RecordedPost): Promise<Confirmed | undefined> {
  if (!isHeld(post) || post.claim.kind !== 'copy') return undefined;
  // A confirmed copy no longer names its entry.
  const entry = entryOf(post);
  let outcome = await post.claim.post.confirm();
  // The time limit begins after the first attempt, because the client notices that the broker has forgotten a copy only when
  // that attempt times out.
  const until = performance.now() + RECONNECT_MS;
  while (outcome.kind === 'unanswered' && performance.now() < until) {
    await pause(250);
    outcome = await post.claim.post.confirm();
  }
  if (outcome.kind !== 'unanswered') connection.release(post, 'post.ended', entry);
  return outcome;
}

/**
 * Confirms those of the posts that are ahead, and then asks the daemon about all of them. If none is ahead, a missing daemon is
 * no error.
 * @returns How many of the posts may be pending nevertheless.
 */
async function confirmByDaemon(
  { withAgent, record, connection }: Parts,
  posts: readonly RecordedPost[],
): Promise<number> {
  if (posts.length === 0) return 0;
  const held = posts.filter(isHeld);
  const ahead = held.flatMap(({ claim }) => (claim.kind === 'ahead' ? claim.post : []));
  const confirmed = withAgent(async (agent) => {
    await agent.confirmAddressed(ahead);
    for (const post of held) connection.release(post);
    const ended = posts.flatMap(({ item }) => record.get(item.receipt) ?? []);
    return statesOf(agent, ended).catch(() => undefined);
  });
  const states = await (ahead.length > 0 ? confirmed : confirmed.catch(() => undefined));
  return [...(states?.values() ?? [])].filter((state) => state === 'pending' || state === 'other-epoch').length;
}

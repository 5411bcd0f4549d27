/** `cotal history --follow`: asks for what comes after the last post that it has seen, so an outage only delays posts. */
import { setTimeout as pause } from 'node:timers/promises';
import { abortably } from '../../client/abort.ts';
import { isRefusal } from '../../client/daemon.ts';
import { type AskHistory, type AskTrimmed, HistoryPages } from '../../client/history.ts';
import { ASK_EVERY_MS } from '../../client/reading/addressed.ts';
import { type ErrorCode, Plane3Error } from '../../domain/errors/catalogue.ts';
import { HISTORY_MAX } from '../../domain/wire/rail.ts';
import { hasSpace } from '../../launcher/backup/workspace.ts';
import { isAgentFile } from '../shared/as-agent.ts';
import type { Call } from '../shared/frame.ts';
import { printHistory } from '../shared/history-text.ts';
import type { Workspace } from '../shared/workspace.ts';
import { PASSING } from './await-broker.ts';
import { withHistory } from './history-source.ts';

/** A workspace lacks its keys while it is being replaced by a backup. */
const NO_KEYS: readonly ErrorCode[] = ['place.root', 'start.root', 'auth.missing'];
const OUTAGES: readonly ErrorCode[] = [...PASSING, ...NO_KEYS, 'rail.silent', 'store.unanswered', 'client.closed'];

/**
 * Any other error during an outage has to last this long. A grant revokes the old credential before it writes the new one, and
 * a restore writes the workspace file by file.
 */
const SETTLING_MS = 15_000;

function isOutage(error: Plane3Error, workspace: Workspace | undefined): boolean {
  // A restore writes the keys of the space last, so a credential that is missing beside them does not come back.
  if (error.code === 'agent.no-credential') return workspace !== undefined && !hasSpace(workspace);
  return OUTAGES.includes(error.code) || isRefusal(error, 'rail.other-epoch');
}

interface Following {
  readonly as: string | undefined;
  readonly channel: string;
  readonly pages: HistoryPages;
  /** Prints the posts that are there at the start. */
  show(ask: AskHistory, askTrimmed: AskTrimmed): Promise<void>;
}

interface Place {
  seq: number;
  storedAt: number;
}

/**
 * Everything up to `seq` was seen. After an outage it goes back to the last post that the store has and the grant covers, and
 * the posts up to `newest` may then be read again.
 */
interface Position {
  seq: number;
  newest: Place;
}

/** @throws an AbortError at a stop, and any error before the first posts are shown; later, only one that is no outage. */
export async function followHistory(call: Call, following: Following): Promise<void> {
  const { as, channel, pages, show } = following;
  const signal = call.stopped();
  const workspace = as !== undefined && isAgentFile(as) ? undefined : call.workspace();
  let position: Position | undefined;
  let isAway = false;
  let outageAt = 0;
  const follow = async (source: AskHistory, askTrimmed: AskTrimmed): Promise<void> => {
    const ask = pages.widened((args) => abortably(signal, () => source(args)));
    const last = await lastPost(ask, channel, position);
    if (position === undefined)
      await show(
        (args) => ask({ ...args, before: Math.min(args.before ?? Number.POSITIVE_INFINITY, last.seq + 1) }),
        askTrimmed,
      );
    if (isAway) call.out.remark('✓ the mesh answers again');
    [position, isAway] = [{ seq: last.seq, newest: position?.newest ?? last }, false];
    for (;;) {
      await printNew(call, ask, following, position);
      await pause(ASK_EVERY_MS, undefined, { signal });
    }
  };
  for (;;) {
    try {
      return await withHistory(call, as, follow);
    } catch (error) {
      if (position === undefined || !(error instanceof Plane3Error)) throw error;
      if (isOutage(error, workspace)) outageAt = performance.now();
      else if (!isAway || performance.now() - outageAt > SETTLING_MS) throw error;
      if (!isAway) call.out.remark(`• waiting for the mesh: ${error.message}`);
      isAway = true;
    }
    await pause(ASK_EVERY_MS, undefined, { signal });
  }
}

/** The last post, or the last that was seen. A restored store gives its sequences to other posts, which only their times tell. */
async function lastPost(ask: AskHistory, channel: string, seen: Position | undefined): Promise<Place> {
  const query = seen === undefined ? {} : { before: seen.seq + 1, until: seen.newest.storedAt + 1 };
  for await (const { items } of new HistoryPages(channel, query).read(ask, Number.POSITIVE_INFINITY, 1)) {
    const [last] = items;
    if (last !== undefined) return { seq: last.seq, storedAt: last.storedAt ?? 0 };
  }
  return { seq: 0, storedAt: 0 };
}

/** The filters are applied here, so that the position also passes the posts that do not match. */
async function printNew(
  { out }: Call,
  ask: AskHistory,
  { channel, pages }: Following,
  position: Position,
): Promise<void> {
  for (let more = true; more; ) {
    const page = await ask({ channel, after: position.seq, limit: HISTORY_MAX });
    const { newest } = position;
    const items = page.items.filter(({ seq, storedAt = 0 }) => seq > newest.seq || storedAt > newest.storedAt);
    await printHistory(
      out,
      { ...page, items: items.filter((item) => pages.takes(item)) },
      { source: { ask, channel } },
    );
    for (const { seq, storedAt = 0 } of items)
      position.newest = { seq, storedAt: Math.max(storedAt, position.newest.storedAt) };
    const last = page.items.at(-1);
    const passed = page.next?.after ?? page.readTo ?? 0;
    position.seq = Math.max(position.seq, last?.seq ?? 0, page.omitted?.at(-1)?.seq ?? 0, passed);
    more = page.more === true;
  }
}

/** `cotal history --follow`: binds the effects of the machine `history-follow`. */
import { createActor, type EventObject, toPromise } from 'xstate';
import { abortably } from '../../client/abort.ts';
import { isRefusal } from '../../client/daemon.ts';
import { type AskHistory, type AskTrimmed, HistoryPages } from '../../client/history.ts';
import { ASK_EVERY_MS } from '../../client/reading/addressed.ts';
import { type ErrorCode, messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { HISTORY_MAX } from '../../domain/wire/ops/limits.ts';
import { hasSpace } from '../../launcher/backup/workspace.ts';
import {
  historyFollowMachine,
  type PageFact,
  type ReachFact,
  type Trouble,
} from '../../machines/history/history-follow.machine.ts';
import { ask } from '../../services/bind-effects.ts';
import { keepOpen, type Open } from '../../services/keep-open.ts';
import { isAgentFile } from '../shared/as-agent.ts';
import type { Call } from '../shared/frame.ts';
import { printHistory } from '../shared/history-text.ts';
import type { Workspace } from '../shared/workspace.ts';
import { PASSING } from './await-broker.ts';
import { type HistoryReader, type Source, withHistory } from './history-source.ts';

/** A workspace lacks its keys while it is being replaced by a backup. */
const NO_KEYS: readonly ErrorCode[] = ['place.root', 'start.root', 'auth.missing'];
const OUTAGES: readonly ErrorCode[] = [...PASSING, ...NO_KEYS, 'rail.silent', 'store.unanswered', 'client.closed'];

function isOutage(error: Plane3Error, workspace: Workspace | undefined): boolean {
  // A restore writes the keys of the space last, so a credential that is missing beside them does not come back.
  if (error.code === 'agent.no-credential') return workspace !== undefined && !hasSpace(workspace);
  return OUTAGES.includes(error.code) || isRefusal(error, 'rail.other-epoch');
}

interface Following {
  readonly reader: HistoryReader;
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

/** Resolves at a stop. @throws any error before the first posts are shown; later, only one that is no outage. */
export async function followHistory(call: Call, following: Following): Promise<void> {
  const { reader, channel, pages, show } = following;
  const stopped = call.stopped();
  const workspace = reader.as !== undefined && isAgentFile(reader.as) ? undefined : call.workspace();
  const position: Position = { seq: 0, newest: { seq: 0, storedAt: 0 } };
  let source: Open<Source> | undefined;
  let failure: unknown;

  const askUntil = (signal: AbortSignal): AskHistory =>
    pages.widened((args) => abortably(signal, () => (source as Open<Source>).value.ask(args)));

  async function connect(signal: AbortSignal): Promise<Source> {
    void source?.close();
    const opened = await keepOpen<Source>((work) =>
      withHistory(call, reader, (ask, askTrimmed) => work({ ask, askTrimmed })),
    );
    if (signal.aborted) await opened.close();
    signal.throwIfAborted();
    source = opened;
    return opened.value;
  }

  async function showHistory(signal: AbortSignal): Promise<ReachFact> {
    const { askTrimmed } = await connect(signal);
    const ask = askUntil(signal);
    const last = await lastPost(ask, channel, undefined);
    const before = (asked = Number.POSITIVE_INFINITY): number => Math.min(asked, last.seq + 1);
    await show((args) => ask({ ...args, before: before(args.before) }), askTrimmed);
    Object.assign(position, { seq: last.seq, newest: last });
    return { type: 'mesh.reached' };
  }

  async function findPlace(signal: AbortSignal): Promise<ReachFact> {
    await connect(signal);
    position.seq = (await lastPost(askUntil(signal), channel, position)).seq;
    return { type: 'mesh.reached' };
  }

  const orTrouble = <Fact extends EventObject>(work: (signal: AbortSignal) => Promise<Fact>) =>
    ask<Fact | Trouble, undefined>((_, signal) =>
      work(signal).catch((error: unknown): Trouble => {
        signal.throwIfAborted();
        failure = error;
        if (!(error instanceof Plane3Error)) throw error;
        return { type: isOutage(error, workspace) ? 'mesh.away' : 'mesh.refused' };
      }),
    );

  const machine = historyFollowMachine.provide({
    actors: {
      showHistory: orTrouble(showHistory),
      printPage: orTrouble((signal) => printPage(call, askUntil(signal), following, position)),
      findPlace: orTrouble(findPlace),
    },
    actions: {
      tellAway: () => call.out.remark(`• waiting for the mesh: ${messageOf(failure)}`),
      tellBack: () => call.out.remark('✓ the mesh answers again'),
    },
    delays: { poll: ASK_EVERY_MS },
  });
  const actor = createActor(machine).start();
  const ended = toPromise(actor);
  const stop = (): void => actor.send({ type: 'stop.requested' });
  if (stopped.aborted) stop();
  else stopped.addEventListener('abort', stop);
  await ended.finally(() => stopped.removeEventListener('abort', stop));
  await source?.close();
  if (actor.getSnapshot().matches('Failed')) throw failure;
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
async function printPage(
  { out }: Call,
  ask: AskHistory,
  { channel, pages }: Following,
  position: Position,
): Promise<PageFact> {
  const page = await ask({ channel, after: position.seq, limit: HISTORY_MAX });
  const { newest } = position;
  const items = page.items.filter(({ seq, storedAt = 0 }) => seq > newest.seq || storedAt > newest.storedAt);
  await printHistory(out, { ...page, items: items.filter((item) => pages.takes(item)) }, { source: { ask, channel } });
  for (const { seq, storedAt = 0 } of items)
    position.newest = { seq, storedAt: Math.max(storedAt, position.newest.storedAt) };
  const last = page.items.at(-1);
  const passed = page.next?.after ?? page.readTo ?? 0;
  position.seq = Math.max(position.seq, last?.seq ?? 0, page.omitted?.at(-1)?.seq ?? 0, passed);
  return { type: page.more === true ? 'page.printed' : 'history.ended' };
}

/**
 * Checks of a space's store: whether it accepts writes and has the expected layout, and which posts were not
 * copied.
 */

import type { NatsConnection } from '@nats-io/nats-core';
import { inboxPrefix } from '../../domain/auth/permissions.ts';
import { describeError } from '../../domain/errors/catalogue.ts';
import type { MeshSettings } from '../../domain/launcher/mesh-settings.ts';
import { describeDifference } from '../../domain/wire/differences.ts';
import { leaseConflictOf } from '../../domain/wire/layout.ts';
import type { DataOf } from '../../domain/wire/rail.ts';
import { type Discarded, INVALID_NEWS_MS, type InvalidPost } from '../../domain/wire/rows.ts';
import { streams } from '../../domain/wire/subjects.ts';
import { GatedBroker } from '../../services/nats/connection/gated-broker.ts';
import { askRail, whyNot } from '../../services/nats/rails/rail-client.ts';
import { compareStore } from '../../services/nats/streams/provision.ts';
import { askStoreHealth, type StoppedStore } from '../../services/nats/system/store-health.ts';
import { agentsFacts } from './agents-fact.ts';
import type { CheckName } from './checks.ts';
import { type Fact, type FactOptions, fact, listFact, type Opened } from './fact.ts';
import { floodFacts } from './flood-fact.ts';
import { hopsFact } from './hops-fact.ts';
import { listeningFact } from './listening-fact.ts';
import { commandsOf } from './mesh-commands.ts';
import { pausedFact } from './paused-fact.ts';
import { stalledFact } from './stalled-fact.ts';

const ASK_MS = 2_000;

/**
 * Whether the broker has stopped a stream of the space. Each stream stops separately: CHAT (posts), INBOX (entries),
 * DLV (copies).
 */
export async function writesFact(of: {
  options: FactOptions;
  account: string | undefined;
  health(): Promise<Opened | string>;
}): Promise<Fact> {
  const name = 'store.writes';
  const { chat, inbox, dlv } = streams(of.options.space);
  const unknown = (why: string): Fact =>
    fact(name, null, { chat: null, inbox: null, dlv: null, stopped: null }, `unknown: ${why}`);
  if (of.account === undefined) return unknown('this workspace has no keys');
  const opened = await of.health();
  if (typeof opened === 'string') return unknown(opened);
  try {
    const health = await askStoreHealth({ connection: opened.connection, account: of.account, timeoutMs: ASK_MS });
    if (health.kind === 'unknown') return unknown(health.why);
    const { stopped } = health;
    const takes = (stream: string): boolean => stopped.every(({ store }) => store !== stream);
    const value = { chat: takes(chat), inbox: takes(inbox), dlv: takes(dlv), stopped };
    if (stopped.length > 0) return fact(name, false, value, `stopped: ${describeStopped(stopped)}`);
    return fact(name, true, value, `${chat}, ${inbox}, ${dlv} and all other streams accept writes`);
  } finally {
    await opened.connection.close();
  }
}

export const describeStopped = (stopped: readonly StoppedStore[]): string =>
  stopped.map(({ store, why }) => `${store} (${why})`).join(', ');

/** Compares the store with what `cotal up` would create from the saved settings. Changes nothing. */
export async function layoutFact(of: {
  options: FactOptions;
  settings: MeshSettings | undefined;
  provisioner(): Promise<Opened | string>;
}): Promise<Fact> {
  const name = 'store.layout';
  const { space, numbers, way } = of.options;
  if (of.settings?.mode !== 'auth') return fact(name, null, null, 'unknown: this workspace has no keys');
  const opened = await of.provisioner();
  if (typeof opened === 'string') return fact(name, null, null, `unknown: ${opened}`);
  const { connection } = opened;
  try {
    const leaseTtlMs = numbers.chosenLeaseTtlMs;
    const seen = await compareStore({ connection, space, ...of.settings.spaces[space], leaseTtlMs });
    if (seen.kind === 'failed') return fact(name, null, null, `unknown: ${seen.what}: ${seen.failure.kind}`);
    const differences = seen.differences.map((each) => leaseConflictOf(each) ?? describeDifference(each));
    const wrong = [...seen.missing.map((what) => `${what} is missing`), ...differences];
    const fine =
      seen.outdated.length === 0 ? 'up to date' : `of an earlier version; ${commandsOf(way).start} updates it`;
    return fact(name, wrong.length === 0, wrong, wrong.length === 0 ? fine : wrong.join('; '));
  } catch (error) {
    return fact(name, null, null, `unknown: ${describeError(error).message}`);
  } finally {
    await connection.close();
  }
}

/** How long the check fails after posts were discarded. The daemon reports the loss forever. */
const DISCARD_REPORT_MS = 24 * 3_600_000;

export const TROUBLE_FACTS = [
  'delivery.shortfall',
  'delivery.discarded',
  'delivery.blocked',
  'delivery.invalid',
  'delivery.stalled',
  'delivery.paused',
] as const;

/**
 * Asks the daemon for posts that were not copied, because a member's quota was reached, the stream discarded them
 * first, or they were invalid.
 */
export async function shortfallFacts(of: {
  connection: NatsConnection;
  publicKey: string;
  space: string;
  principal: string;
  timeoutMs: number;
}): Promise<Fact[]> {
  const { connection, publicKey, space, principal, timeoutMs } = of;
  const broker = new GatedBroker({ connection, inboxPrefix: inboxPrefix(publicKey), gate: () => undefined, timeoutMs });
  const short: { member: string; count: number; filledBy: string | undefined }[] = [];
  const stuck: string[] = [];
  const all: DataOf<'owed'>['members'] = [];
  let isBehind = false;
  let discarded: Discarded | undefined;
  let invalid: readonly InvalidPost[] | undefined;
  let stalled: DataOf<'owed'>['stalled'];
  let paused: DataOf<'owed'>['paused'];
  let listeners: DataOf<'owed'>['listeners'];
  let beyondHops: DataOf<'owed'>['beyondHops'];
  for (let after = ''; ;) {
    const answer = await askRail({ broker, space, principal, op: 'owed', args: after === '' ? {} : { after } });
    if (answer.kind !== 'answered') {
      const why = answer.kind === 'silent' ? 'the delivery daemon does not answer' : whyNot(answer);
      return TROUBLE_FACTS.map((name) => fact(name, null, null, `unknown: ${why}`));
    }
    const { members, more } = answer.data;
    ({ discarded, invalid, stalled, paused, listeners, beyondHops } = answer.data);
    all.push(...members);
    for (const { member, shortfall, blocked, behind } of members) {
      isBehind ||= behind === true;
      if (blocked) stuck.push(member);
      if (shortfall !== undefined) short.push({ member, count: shortfall.count, filledBy: shortfall.filledBy });
    }
    const last = members.at(-1)?.member;
    if (!more || last === undefined) break;
    after = last;
  }
  const total = short.reduce((sum, { count }) => sum + count, 0);
  const words = short
    .map(({ member, count, filledBy }) => `${count} for ${member}${filledBy ? ` (filled by ${filledBy})` : ''}`)
    .join(', ');
  const since = isBehind ? '' : '; these members have caught up since';
  return [
    total === 0
      ? fact(TROUBLE_FACTS[0], !isBehind, short, 'no member has reached its quota')
      : listFact(TROUBLE_FACTS[0], !isBehind, short, 'posts missed because a quota was reached', ` ${words}${since}`),
    { ...discardedFact(TROUBLE_FACTS[1], discarded), members: all },
    stuck.length === 0
      ? fact(TROUBLE_FACTS[2], true, stuck, 'no member is blocked by unconfirmed posts')
      : listFact(
          TROUBLE_FACTS[2],
          false,
          stuck,
          'blocked by posts that were read and not confirmed',
          ` ${stuck.join(', ')}`,
        ),
    ...(invalid === undefined ? [] : [invalidFact(TROUBLE_FACTS[3], invalid)]),
    ...(stalled === undefined ? [] : [stalledFact(TROUBLE_FACTS[4], stalled)]),
    ...(paused === undefined ? [] : [pausedFact(TROUBLE_FACTS[5], paused)]),
    ...agentsFacts(all),
    ...(listeners?.count ? [listeningFact(listeners)] : []),
    ...(beyondHops?.length ? [hopsFact(beyondHops)] : []),
    ...(await floodFacts(all, (args) => askRail({ broker, space, principal, op: 'backlogOf', args }))),
  ];
}

function invalidFact(name: CheckName, invalid: readonly InvalidPost[]): Fact {
  if (invalid.length === 0) return fact(name, true, [], 'no invalid post was sent');
  const lines = invalid.map(
    ({ sender, reason, count, lastSeq, last }) =>
      `\n    ${count} of ${sender} (${reason}), the last one #${lastSeq} at ${new Date(last).toISOString()}`,
  );
  const isPast = invalid.every(({ last }) => Date.now() - last > INVALID_NEWS_MS);
  return fact(name, isPast, invalid, `invalid posts reached nobody:${lines.join('')}`);
}

function discardedFact(name: CheckName, discarded: Discarded | undefined): Fact {
  if (discarded === undefined) return fact(name, true, null, 'no post was discarded before it was fanned out');
  const { count, firstSeq, lastSeq, last } = discarded;
  const when = new Date(last).toISOString();
  const words = `${count} posts from ${firstSeq} to ${lastSeq} were discarded before they were fanned out, the last one at ${when}`;
  return fact(name, Date.now() - last > DISCARD_REPORT_MS, discarded, words);
}

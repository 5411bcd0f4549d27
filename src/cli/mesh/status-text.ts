/** The checks of a mesh as text: each of them or only the problems for `cotal doctor`, and summed up for `cotal status`. */

import { memberOf, principalOf } from '../../domain/names.ts';
import { sizeText } from '../../domain/sizes.ts';
import { agentOf, hasQueue, type Judged, judged, needsLook, worstFirst } from '../../domain/verdict.ts';
import { listeningText } from '../../domain/wire/reports.ts';
import { AGENTS_FACT } from '../../launcher/doctor/agents-fact.ts';
import type { CheckName } from '../../launcher/doctor/checks.ts';
import { type Fact, hostIn, valueIn } from '../../launcher/doctor/fact.ts';
import { isStoreSilent } from '../../launcher/doctor/silent-store.ts';
import { inWorkspace } from '../shared/command-text.ts';
import type { Output } from '../shared/output.ts';
import { aligned, plural } from '../shared/table.ts';
import { verdictCells } from '../shared/verdict-text.ts';
import type { SharedOptions } from '../shared/workspace.ts';
import { warningsOf, withoutAgents } from './named-once.ts';

type Line = Pick<Fact, 'ok' | 'words'> & { readonly name: string; readonly isWarning?: boolean };
type Painter = Pick<Output, 'paint'>;

/** Agents that are named, of those that need a look and of the others; `cotal pending` has them all. */
const NAMED = { needLook: 20, others: 3 } as const;
/** A longer verdict, as with a progress note, does not push the commands of the others aside. */
const ALIGNED_CHARS = 72;
/** So many posts wait for a daemon that is merely busy. */
const UNDER_WAY = 100;

export function checksText(out: Painter, lines: readonly Line[]): string {
  const width = Math.max(...lines.map(({ name }) => name.length));
  const mark = ({ name, ok, isWarning = name === AGENTS_FACT }: Line): string => {
    if (ok === null || isWarning) return out.paint('yellow', isWarning ? '!' : '?');
    return ok ? out.paint('green', '✓') : out.paint('red', '✗');
  };
  return lines.map((line) => `${mark(line)} ${line.name.padEnd(width)}  ${line.words}`).join('\n');
}

/** A check that has passed may have a warning on a further line. */
const warns = ({ words }: Line): boolean => words.includes('\n!');

/** The checks that fail, warn or could not be made, and one line for the others. */
export function problemsText(out: Painter, facts: readonly Fact[]): string {
  const problems = facts.filter((fact) => fact.ok !== true || warns(fact) || fact.name === AGENTS_FACT);
  const count = plural(facts.length - problems.length, problems.length === 0 ? 'check' : 'other check');
  const passed = `${out.paint('green', '✓')} ${count} passed; "cotal doctor | cat" lists them`;
  return problems.length === 0 ? passed : `${checksText(out, problems)}\n${passed}`;
}

/** What people ask first, then every other check that fails or warns. Failures explain what is unknown, so it is only counted then. */
export function statusText(out: Painter, checks: readonly Fact[], shared: SharedOptions = {}): string {
  const roll = rollOf(checks);
  const facts = checks.map((fact) => withoutAgents(fact, roll.named));
  const of = (name: CheckName) => facts.find((each) => each.name === name);
  const summed = new Map<CheckName, Line>();
  const sumUp = (check: CheckName, name: string, brief?: (fact: Fact) => string | undefined): void => {
    const fact = of(check);
    if (fact !== undefined && fact.ok !== null) {
      summed.set(check, { name, ok: fact.ok, words: brief?.(fact) ?? fact.words });
    }
  };
  if (of('mode')?.value === 'standby') sumUp('delivery.process', 'standby');
  sumUp('delivery.owed', 'behind', () => behindText(membersIn(facts)));
  const agents = of(AGENTS_FACT);
  if (agents) summed.set(AGENTS_FACT, { ...agents, name: 'agents', isWarning: true });
  sumUp('delivery.listening', 'listening');
  const delivery = deliveryLine(of, facts);
  const { posts: waiting = 0 } = (of('delivery.waiting')?.value ?? {}) as { posts?: number };
  if (waiting > (delivery.ok ? UNDER_WAY : 0)) sumUp('delivery.waiting', 'fan-out');
  sumUp('delivery.parked', 'parked');
  sumUp('store.space', 'room', roomText);
  sumUp('cluster.nodes', 'nodes');

  const isFailing = facts.some(({ ok }) => ok === false);
  const rest = facts.filter(({ name }) => !summed.has(name));
  const unknown = rest.filter(({ ok }) => ok === null);
  const shown = rest.filter((fact) => fact.ok === false || (fact.ok === null ? !isFailing : warns(fact)));
  const text =
    checksText(out, [delivery, ...summed.values(), ...shown]) +
    rollText(out, roll, shared, (agent) => remarksOn(agent, checks));
  if (!isFailing && unknown.length === 0) return text;
  const more = isFailing && unknown.length > 0 ? `${plural(unknown.length, 'check')} could not be made. ` : '';
  return `${text}\n${more}"cotal doctor" says what to do.`;
}

function deliveryLine(of: (name: CheckName) => Fact | undefined, facts: readonly Fact[]): Line {
  const line = (ok: boolean | null, words: string): Line => ({ name: 'delivery', ok, words });
  if (of('broker.answers')?.ok === false) return line(false, 'not delivering: the broker does not answer');
  const mode = of('mode');
  if (mode?.value === 'open') return line(true, mode.words);
  // The folder of a standby knows only the lease.
  const serving = (['delivery.lease', 'delivery.responder', 'delivery.rail'] as const).flatMap(
    (name) => of(name) ?? [],
  );
  if (serving.some(({ ok }) => ok === false)) return line(false, 'not delivering: no daemon is ready');
  if (of('store.writes')?.ok === false) return line(false, 'disrupted: the broker cannot write');
  if (isStoreSilent(facts)) return line(null, 'unknown: the store does not answer');
  if (serving.length === 0 || serving.some(({ ok }) => ok === null)) return line(null, 'unknown');
  const host = hostIn(facts);
  if (host !== undefined) return line(true, `delivering, in another container (host ${host})`);
  const own = of('delivery.process');
  const { pid, standby } = valueIn<{ pid: number | null; standby: true }>(facts, 'delivery.process');
  const isOwn = own?.ok === true && pid !== null && !standby;
  return line(true, isOwn ? 'delivering' : 'delivering, through another daemon');
}

const membersIn = (facts: readonly Fact[]): Fact['members'] => facts.find(({ members }) => members)?.members;

function behindText(members: Fact['members']): string | undefined {
  if (members === undefined) return undefined;
  const behind = members.filter(({ pending }) => pending > 0);
  const posts = behind.reduce((sum, { pending }) => sum + pending, 0);
  return behind.length === 0 ? 'nobody' : `${plural(behind.length, 'agent')}, by ${plural(posts, 'post')}`;
}

/** The agents that get a line, and how many `more` there are. */
type Roll = { readonly named: readonly Judged[]; readonly more: number };

const principalIn = ({ member }: Judged): string => principalOf(memberOf(member));
const agentsIn = (facts: readonly Fact[]): Judged[] => (membersIn(facts) ?? []).map(judged).sort(worstFirst);
const lagOf = (agent: Judged): number => (hasQueue(agent) ? (agent.oldestAgeMs ?? 0) : 0);

/** Among the agents that are fine, a worker that is behind comes before those that are away. */
function rollOf(facts: readonly Fact[]): Roll {
  const all = agentsIn(facts);
  const isMarked = (agent: Judged): boolean => needsLook(agent) || warningsOf(facts, principalIn(agent)).length > 0;
  const marked = all.filter(isMarked);
  const behind = all.filter((agent) => agent.pending > 0 && !isMarked(agent)).sort((a, b) => lagOf(b) - lagOf(a));
  const named =
    marked.length > NAMED.needLook ? marked.slice(0, NAMED.needLook) : [...marked, ...behind.slice(0, NAMED.others)];
  return { named, more: marked.length + behind.length - named.length };
}

/** What the checks say of an agent, and its verdict does not. */
function remarksOn(agent: Judged, facts: readonly Fact[]): string[] {
  const warnings = warningsOf(facts, principalIn(agent)).map((warning) => `! ${warning}`);
  const listens = listeningText(agent);
  return agent.listening && !agent.verdict.text.includes(listens) ? [listens, ...warnings] : warnings;
}

/** A paragraph to follow the checks, with a line for each agent that needs a look; empty if there is none. */
export function agentsText(out: Painter, facts: readonly Fact[], shared: SharedOptions): string {
  const troubled = agentsIn(facts).filter(needsLook);
  const named = troubled.slice(0, NAMED.needLook);
  return rollText(out, { named, more: troubled.length - named.length }, shared, () => [], 'cotal doctor');
}

function rollText(
  out: Painter,
  { named, more }: Roll,
  shared: SharedOptions,
  remarksOf: (agent: Judged) => string[],
  printedBy?: string,
): string {
  const cells = named.map(({ verdict }) => verdictCells(out, verdict, shared, printedBy));
  const width = Math.max(0, ...cells.map(([, text]) => text.length).filter((length) => length <= ALIGNED_CHARS));
  const names = named.map(agentOf);
  const remarks = named.map(remarksOf);
  const lines = aligned(
    cells.map(([mark, text, command], n) => [`${mark} ${names[n]}`, `${text.padEnd(width)}  ${command}`]),
  ).map((line, n) => [line, ...(remarks[n] ?? [])].join('\n    '));
  if (more > 0) lines.push(`  and ${more} more: ${inWorkspace('cotal pending', shared)}`);
  return lines.length === 0 ? '' : `\n\n${lines.join('\n')}`;
}

function roomText({ ok, value }: Fact): string | undefined {
  const { usedBytes, capacityBytes } = value as { usedBytes: number; capacityBytes: number | null };
  if (!ok || capacityBytes === null) return undefined;
  return `${sizeText(capacityBytes - usedBytes)} left, ${sizeText(usedBytes)} stored`;
}

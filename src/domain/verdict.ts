/**
 * How an agent stands, for `status`, `doctor`, `pending` and the inspector's page. Being away, or working through a backlog,
 * is no fault. A verdict says what was seen and guesses no cause, and evidence that is unknown is left out.
 */
import { memberOf, principalOf } from './names.ts';
import { terminalLine } from './terminal-text.ts';
import { ageText } from './times.ts';
import type { DataOf } from './wire/rail.ts';
import { listeningText, type Run } from './wire/reports.ts';

/** The same age as in the alert `Plane3JobsUnattended`. */
export const WARN_AFTER_MS: number = 5 * 60_000;

/** So many of the posts that may kill a worker are named. */
const SUSPECTS_NAMED = 10;

const START_READER = 'start a worker or reader';

export type Evidence = DataOf<'owed'>['members'][number];

/** The level of each state, the worst first. `failing`: a check of `doctor` fails for the same reason. */
const LEVELS = {
  stalled: 'failing',
  blocked: 'failing',
  parked: 'failing',
  paused: 'failing',
  'missed-posts': 'failing',
  'no-grant': 'warning',
  unconfirmed: 'warning',
  unattended: 'warning',
  'long-run': 'warning',
  'put-off': 'warning',
  working: 'fine',
  connected: 'fine',
  listening: 'fine',
  away: 'fine',
  pending: 'fine',
  'up-to-date': 'fine',
} as const;
type State = keyof typeof LEVELS;
const STATES = Object.keys(LEVELS);

export interface Verdict {
  readonly level: (typeof LEVELS)[State];
  readonly state: State;
  /** For people. */
  readonly text: string;
  /** What to run next; it changes nothing. Only an agent that needs a look has one. */
  readonly command?: string;
  /** The command with which a person answers the agent's unattended direct posts. */
  readonly answerCommand?: string | undefined;
}
export type Judged = Evidence & { readonly verdict: Verdict };
type Finding = Omit<Verdict, 'level'>;

/** The member's agent as commands take it. */
export const agentOf = ({ member }: Pick<Evidence, 'member'>): string =>
  principalOf(memberOf(member)).replace(/^local\./, '');

export const needsLook = ({ verdict }: Pick<Judged, 'verdict'>): boolean => verdict.level !== 'fine';

const rankOf = (agent: Judged): number => (needsLook(agent) ? STATES.indexOf(agent.verdict.state) : STATES.length);

export const worstFirst = (a: Judged, b: Judged): number =>
  rankOf(a) - rankOf(b) || (b.parked ?? 0) - (a.parked ?? 0) || b.pending - a.pending;

/** The worst finding gives the state and the command. The text has them all, and any of them may give `answerCommand`. */
export function judgeAgent(evidence: Evidence): Verdict {
  const [worst = usualState(evidence), ...others] = [...faults(evidence), ...crashes(evidence), ...delays(evidence)];
  const text = [worst, ...others].map((finding) => finding.text).join('; ');
  const answerCommand = others.find((finding) => finding.answerCommand)?.answerCommand;
  return { level: LEVELS[worst.state], ...worst, text, ...(answerCommand && { answerCommand }) };
}

export const judged = <Row extends Evidence>(row: Row): Row & Judged => ({ ...row, verdict: judgeAgent(row) });

const postOf = ({ mayBeHosted }: Evidence, seq: number): string => (mayBeHosted ? 'a post' : `#${seq}`);
const peekOf = (evidence: Evidence): string => `cotal inbox --as ${agentOf(evidence)} --no-confirm`;
const lookAt = (evidence: Evidence, seq: number): string =>
  evidence.mayBeHosted ? peekOf(evidence) : `cotal job '#${seq}'`;

function* faults(evidence: Evidence): Generator<Finding> {
  const { stall, blocked, handedOff, parked, pausedMs, behind, shortfall, givenUp } = evidence;
  const name = agentOf(evidence);
  if (stall) {
    const text = `has been unable to settle ${postOf(evidence, stall.seq)} for ${ageText(stall.ms)}`;
    yield { state: 'stalled', text, command: 'cotal doctor' };
  }
  if (blocked) {
    const text = `blocked: it has read ${handedOff} without confirming them, and gets no later post`;
    yield { state: 'blocked', text, command: peekOf(evidence) };
  }
  if (parked) yield { state: 'parked', text: `${parked} parked`, command: `cotal parked ${name}` };
  if (pausedMs) {
    const text = `its posts keep failing, so it pauses for ${ageText(pausedMs)} more`;
    yield { state: 'paused', text, command: `cotal parked ${name}` };
  }
  if (behind && shortfall) {
    const text = `${shortfall.count} missed, because its quota was reached`;
    yield { state: 'missed-posts', text, command: `cotal pending ${name}` };
  }
  if (givenUp > 0) {
    yield { state: 'no-grant', text: `${givenUp} kept until its permissions can be found`, command: 'cotal doctor' };
  }
}

function* crashes(evidence: Evidence): Generator<Finding> {
  const { seqs = [], vanished } = evidence.suspects ?? {};
  if (seqs[0] === undefined || evidence.pending === 0) return;
  const more = seqs.length > SUSPECTS_NAMED ? ` and ${seqs.length - SUSPECTS_NAMED} more` : '';
  const posts = evidence.mayBeHosted ? 'the same post' : `#${seqs.slice(0, SUSPECTS_NAMED).join(', #')}${more}`;
  const text = `${vanished} readers vanished while running ${posts}; --max-deliveries parks such a post`;
  yield { state: 'unconfirmed', text, command: lookAt(evidence, seqs[0]) };
}

function* delays(evidence: Evidence): Generator<Finding> {
  const { pending, progress, quietMs = 0, directAgeMs = 0, listening, blocked, pausedMs } = evidence;
  if (pending === 0) return;
  const oldestAgeMs = evidence.oldestAgeMs ?? 0;
  const run = progress?.stalest ?? evidence.runs?.[0];
  // While nothing was pending, there was nothing to confirm.
  const unconfirmedMs = Math.min(quietMs, oldestAgeMs);
  const isQuiet = Math.min(unconfirmedMs, progress?.latestMs ?? unconfirmedMs) >= WARN_AFTER_MS;
  const isPutOff = run?.nextRunMs !== undefined;
  // A worker that pauses puts its post off for that time.
  if (isPutOff && pausedMs) return;
  const unchangedMs = progress?.unchangedMs ?? run?.ms ?? 0;
  if (run && (unchangedMs >= WARN_AFTER_MS || (isPutOff && isQuiet))) {
    const since = ageText(unchangedMs) === ageText(run.ms) ? '' : `, without progress for ${ageText(unchangedMs)}`;
    yield {
      state: isPutOff ? 'put-off' : 'long-run',
      text: runText(evidence, run) + since + othersText(evidence),
      command: lookAt(evidence, run.seq),
    };
  } else if (isQuiet && !listening && !blocked && !pausedMs) {
    const text = `connected, but has confirmed nothing for ${ageText(unconfirmedMs)}`;
    yield { state: 'unconfirmed', text, command: peekOf(evidence) };
  } else if (directAgeMs >= WARN_AFTER_MS) {
    const waited = `a direct post has waited for ${ageText(directAgeMs)}`;
    // Nothing says whether the agent is a person, whose questions a worker would take away.
    const text = `${listening ? listeningText(evidence) : 'no reader'}; ${waited}; for a program, ${START_READER}`;
    const name = agentOf(evidence);
    yield { state: 'unattended', text, command: `cotal job --to ${name}`, answerCommand: `cotal answer --as ${name}` };
  } else if (evidence.abandoned && evidence.readers === 0 && !listening && oldestAgeMs >= WARN_AFTER_MS) {
    const text = `its last reader vanished during a run; ${pending} pending${oldestText(evidence)}; ${START_READER} for this agent`;
    yield { state: 'unattended', text, command: `cotal pending ${agentOf(evidence)}` };
  }
}

/** Whether posts wait for a reader that is connected. */
export const hasQueue = ({ readers = 0, running = 0, pending }: Evidence): boolean => readers > 0 && pending > running;

const oldestText = ({ oldestAgeMs }: Evidence): string =>
  oldestAgeMs === null ? '' : `; the oldest is ${ageText(oldestAgeMs)} old`;

/** A clause for an agent whose last reader has vanished. That is no fault: a script that exits without `close()` looks the same. */
export const vanishedText = ({ readers, listening, vanishedMs }: Partial<Evidence>): string =>
  readers === 0 && !listening && vanishedMs !== undefined
    ? `; its last reader vanished ${ageText(vanishedMs)} ago`
    : '';

function usualState(evidence: Evidence): Finding {
  const { pending, runs: [run] = [], running, readers, listening } = evidence;
  const age = hasQueue(evidence) ? oldestText(evidence) : '';
  const count = `${pending} pending${age}`;
  if (pending === 0) return { state: 'up-to-date', text: 'up to date' };
  if (running && run) return { state: 'working', text: runText(evidence, run) + othersText(evidence) + age };
  if (running) return { state: 'working', text: `${running} running; ${count}` };
  if (listening) return { state: 'listening', text: `${listeningText(evidence)}; ${count}` };
  if (readers === undefined) return { state: 'pending', text: count };
  const state = readers === 0 ? 'away' : 'connected';
  return { state, text: `${state}${vanishedText(evidence)}; ${count}` };
}

export function runText(evidence: Evidence, { seq, ms, nextRunMs, note }: Run): string {
  const progress = note === undefined ? '' : ` (${terminalLine(JSON.stringify(note))})`;
  if (nextRunMs === undefined) return `running ${postOf(evidence, seq)} for ${ageText(ms)}${progress}`;
  return `${postOf(evidence, seq)} is put off for ${ageText(nextRunMs)} more${progress}; first tried ${ageText(ms)} ago`;
}

function othersText({ pending, running = 1 }: Evidence): string {
  const others = running > 1 ? `; ${running - 1} more running` : '';
  const queued = pending > running ? `; ${pending - running} queued` : '';
  return others + queued;
}

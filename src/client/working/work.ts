/** `agent.work()`: checks its options, and runs a handler in the pool. */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { terminalText } from '../../domain/terminal-text.ts';
import { REASON_CHARS } from '../../domain/wire/parked.ts';
import { rateBound } from '../../services/log/rate-bound.ts';
import type { Journal } from '../../services/ports.ts';
import type { Assembly } from '../assembly.ts';
import { inThisContext } from '../call-context.ts';
import {
  aBoolean,
  aFunction,
  aNumber,
  aSignal,
  aWholeNumber,
  checkArgument,
  checkOptions,
  type Expected,
  refuseUnknown,
} from '../check-options.ts';
import type { JobHandler } from './handler.ts';
import { HandlerRun } from './handler-run.ts';
import type { WorkListener, WorkOutcome } from './outcome.ts';
import { runPool } from './pool.ts';
import { type GivenRules, LONGEST_MS, MAX_CONCURRENCY, withDefaults } from './rules.ts';
import type { Runner } from './runner.ts';

/** The options of `agent.work()`: these two, and those of `GivenRules`. */
export interface WorkOptions extends GivenRules {
  /** Stops the worker: it takes no further post, and gives the running handlers `drainMs` to finish. */
  readonly signal?: AbortSignal | undefined;
  /** Called with the outcome of each run and each post. If it throws, the worker drains and rejects with that error. */
  readonly onOutcome?: ((outcome: WorkOutcome) => void) | undefined;
}

const WORK_OPTIONS: Readonly<Record<keyof WorkOptions, Expected>> = {
  concurrency: aWholeNumber(1, MAX_CONCURRENCY),
  attempts: aWholeNumber(1),
  timeoutMs: aNumber(1, LONGEST_MS),
  backoffMs: aNumber(1, LONGEST_MS),
  pauseMs: aNumber(1, LONGEST_MS),
  drainMs: aNumber(0, LONGEST_MS),
  graceMs: aNumber(1, LONGEST_MS),
  maxHops: aWholeNumber(1),
  maxDeliveries: aWholeNumber(1),
  limit: aWholeNumber(1),
  onlyMine: aBoolean,
  addressed: aBoolean,
  signal: aSignal,
  onOutcome: aFunction,
};

export async function work(client: Assembly, handler: JobHandler, options: WorkOptions): Promise<void> {
  checkArgument('the handler', handler, aFunction);
  checkOptions(options, WORK_OPTIONS);
  refuseUnknown(options, Object.keys(WORK_OPTIONS));
  if (options.addressed && options.onlyMine) {
    throw new Plane3Error('client.option', {
      option: 'onlyMine',
      expected: 'left out beside addressed',
      input: 'true',
    });
  }
  const { journal } = client;
  const rules = withDefaults(options);
  const { timeoutMs, drainMs } = rules;
  const setting = { client, handler, timeoutMs, drainMs, journal, ignored: client.ignored };
  const bounded = rateBound(journal, (facts) => journal.tell('client.lines-omitted', facts));
  const runner: Runner = {
    replies: true,
    start: inThisContext((post, attempt, note) => new HandlerRun(setting, post, attempt, note)),
  };
  const listener: WorkListener = {
    outcome: inThisContext((outcome) => {
      // Rate-limit the log lines for deferred runs. A post can fail only `attempts` times, but can be
      // deferred any number of times.
      logOutcome(outcome.outcome === 'deferred' ? bounded : journal, outcome);
      return options.onOutcome?.(outcome);
    }),
    stalled: ({ channel, seq }, reason) => journal.tell('client.work-waits', { channel, seq: seq ?? 0, reason }),
    paused: (pause) => journal.tell('client.work-paused', pause),
  };
  await runPool(client, { runner, rules, listener, drain: options.signal });
}

function logOutcome(journal: Journal, { outcome, channel, seq, attempt, reason = '', waitMs = 0 }: WorkOutcome): void {
  if (outcome !== 'failed' && outcome !== 'deferred' && outcome !== 'parked') return;
  // Sanitize the reason for the terminal, because a handler's error may quote what a sender wrote.
  const oneLine = terminalText(reason.slice(0, REASON_CHARS)).replaceAll('\n', ' ');
  const facts = { channel, seq: seq ?? 0, reason: oneLine };
  if (outcome === 'failed') journal.tell('client.work-failed', { ...facts, attempt, waitMs });
  else if (outcome === 'deferred') journal.tell('client.work-deferred', { ...facts, waitMs });
  else journal.tell('client.work-parked', facts);
}

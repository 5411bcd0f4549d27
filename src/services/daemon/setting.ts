/** The daemon's options, validated and with defaults filled in. Every part of the daemon gets them. */
import { randomBytes } from 'node:crypto';
import { inspect } from 'node:util';
import { readNumbers, variableOf } from '../../domain/config.ts';
import type { Numbers } from '../../domain/daemon/numbers.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { parseSpace } from '../../domain/names.ts';
import { systemClock } from '../local/processes/clock.ts';
import { guardedJournal } from '../log/guarded-journal.ts';
import type { Clock, Journal } from '../ports.ts';
import { Tally } from '../tally.ts';

export interface ResolvedDaemonOptions {
  readonly space: string;
  readonly incarnation: string;
  readonly numbers: Numbers;
  /** The most posts that may be pending for a member. If set, it overrides the quota that is stored in the broker. */
  readonly quota: number | undefined;
  readonly clock: Clock;
  readonly journal: Journal;
  readonly tally: Tally;
}

/** @throws Plane3Error if the space, the quota or a setting in the environment is invalid. */
export function readSetting(options: {
  readonly space: string;
  readonly journal: Journal;
  readonly incarnation?: string;
  readonly quota?: number;
  readonly env?: Readonly<Record<string, string | undefined>>;
  readonly clock?: Clock;
}): ResolvedDaemonOptions {
  const env = options.env ?? process.env;
  const space = parseSpace(options.space);
  const numbers = readNumbers(env);
  const quota = options.quota ?? (env[variableOf('quota')] === undefined ? undefined : numbers.quota);
  // The comparison is negated so that it refuses NaN too.
  if (quota !== undefined && !(quota >= 1)) throw new Plane3Error('config.quota', { input: inspect(quota) });
  return {
    space,
    incarnation: options.incarnation ?? randomBytes(12).toString('hex'),
    numbers,
    quota,
    clock: options.clock ?? systemClock,
    journal: guardedJournal(options.journal, space),
    tally: new Tally(),
  };
}

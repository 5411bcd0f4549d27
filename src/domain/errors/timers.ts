import { defineErrors } from './define.ts';

/** Errors of `cotal timer`. */
export const timerErrors = defineErrors({
  'timer.token': {
    kind: 'refuse',
    exit: 64,
    template: '{name} cannot be "{input}": use 1 to 128 letters (A-Z, a-z), digits, _ or -',
    help: 'No timer was set.',
  },
  'timer.deadline': {
    kind: 'refuse',
    exit: 64,
    template: '--at "{input}" is not a time with a time zone between 1970 and {latest}: {reason}',
    help: 'No timer was set. Use for example 2030-01-31T12:00:00Z, or milliseconds since 1970.',
  },
  'timer.when': {
    kind: 'refuse',
    exit: 64,
    template: 'use either --at or --in to say when the timer fires',
    help: 'No timer was set.',
  },
  'timer.unmoved': {
    kind: 'refuse',
    template: '{timerId} already has the time {at}, and only a higher generation moves it',
    help: 'The timer keeps that time. To move it, give --generation {next}.',
  },
  'timer.ask': {
    kind: 'refuse',
    template: 'cannot request the timer {timerId}: {reason}',
    help: 'Check the mesh with "cotal doctor", then try again.',
  },
  'timer.timeout': {
    kind: 'retry',
    exit: 124,
    template: 'waited {seconds} s in vain: {timerId} {state}',
    help: 'Nothing was changed. "cotal timer list" shows all timers.',
  },
  'timer.list': {
    kind: 'retry',
    template: 'cannot list the timers: {reason}',
    help: 'The timers themselves are not affected. Check the mesh with "cotal doctor", then try again.',
  },
});

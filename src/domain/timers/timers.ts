/**
 * Checkpoint timers. A workflow requests a timer on `….schedule`, it is armed on `….armed`, and the broker fires it on
 * `….fire`. Four tokens of the subject identify a timer; each arming has its own generation.
 */
import { z } from 'zod';
import { readJson, shaped } from '../wire/message.ts';

export interface TimerName {
  readonly endpoint: string;
  readonly instance: string;
  readonly epoch: string;
  readonly timerId: string;
}
const TIMER_VERBS = ['schedule', 'armed', 'fire'] as const;
export type TimerVerb = (typeof TIMER_VERBS)[number];

/** Whether the text is valid as a token of a timer's subject. */
export const isTimerToken = (text: string): boolean => /^[A-Za-z0-9_-]{1,128}$/.test(text);

export const timerSubject = (space: string, name: TimerName, verb: TimerVerb): string =>
  `cotal.${space}.ept.${name.endpoint}.${name.instance}.${name.epoch}.${name.timerId}.${verb}`;
export const timerSubjects = (space: string, verb: TimerVerb | '*'): string => `cotal.${space}.ept.*.*.*.*.${verb}`;

/** Of the schedule that keeps the broker awake, and of what it stores. `~` is no timer's token, and neither ends in `fire`. */
export const beatSubject = (space: string, which: 'next' | 'last'): string =>
  `cotal.${space}.ept.~.~.beat.${which}.armed`;

export function readTimerSubject(space: string, subject: string): { name: TimerName; verb: TimerVerb } | undefined {
  const head = `cotal.${space}.ept.`;
  if (!subject.startsWith(head)) return undefined;
  const [endpoint = '', instance = '', epoch = '', timerId = '', word, ...rest] = subject.slice(head.length).split('.');
  const verb = TIMER_VERBS.find((each) => each === word);
  if (verb === undefined || rest.length > 0 || ![endpoint, instance, epoch, timerId].every(isTimerToken)) {
    return undefined;
  }
  return { name: { endpoint, instance, epoch, timerId }, verb };
}

/**
 * Latest deadline, milliseconds: the year 2255. The broker counts nanoseconds in 64 bits. A schedule after 2262 would
 * be in the past for it and fire at once.
 */
export const LATEST_DEADLINE_MS = 9_000_000_000_000;

/** Body of a request, of an armed timer and of a fired one. The broker passes it on unchanged. */
const timerSchema = z.object({
  v: z.literal(1),
  timerId: z.string(),
  generation: z.int().min(1),
  /** Milliseconds since the epoch. If it has passed, the timer fires at once. */
  deadline: z.int().min(0).max(LATEST_DEADLINE_MS),
  /** The duration that was asked for, by which a repeat is known. Null if a time was asked for, and absent if unknown. */
  delayMs: z.number().nullish().catch(undefined),
});
export type Timer = z.infer<typeof timerSchema>;

export const readTimer = (data: Uint8Array): Timer | undefined => shaped(timerSchema, readJson(data));
export const timerBody = (timer: Timer): Uint8Array => new TextEncoder().encode(JSON.stringify(timer));

/** Headers with which a requester could control how the broker handles its request. */
const isForbidden = (header: string): boolean => /^nats-(schedule|rollup)/i.test(header);

export type Judged =
  | { readonly kind: 'valid'; readonly name: TimerName; readonly timer: Timer }
  | { readonly kind: 'refused'; readonly reason: string };

/** Whether a request may be armed. */
export function judgeTimer(asked: {
  space: string;
  subject: string;
  headers: readonly string[];
  data: Uint8Array;
}): Judged {
  const { space, subject, headers, data } = asked;
  const read = readTimerSubject(space, subject);
  if (read?.verb !== 'schedule') return { kind: 'refused', reason: 'its subject names no timer' };
  const forbidden = headers.find(isForbidden);
  if (forbidden !== undefined) return { kind: 'refused', reason: `it carries the header ${forbidden}` };
  const parsed = timerSchema.safeParse(readJson(data));
  if (!parsed.success) {
    const issue = parsed.error.issues[0];
    return {
      kind: 'refused',
      reason: `its body is no timer: ${issue?.path.join('.') || 'it'} ${issue?.message ?? ''}`,
    };
  }
  if (parsed.data.timerId !== read.name.timerId) {
    return { kind: 'refused', reason: `its body names the timer "${parsed.data.timerId}"` };
  }
  return { kind: 'valid', name: read.name, timer: parsed.data };
}

/** What the store has of a timer. `armed` without `timer`: a message that is not a valid timer. */
export interface StoredTimer {
  readonly armed: { readonly seq: number; readonly timer: Timer | undefined } | undefined;
  readonly fired: Timer | undefined;
}
export type TimerPlan =
  /** `expect`: sequence that the last message on `….armed` must still have. */
  | { readonly kind: 'arm'; readonly expect: number }
  | { readonly kind: 'settled'; readonly why: 'armed' | 'fired' | 'superseded' }
  | { readonly kind: 'refused'; readonly reason: string };

export interface PrevailingTimer {
  readonly state: 'armed' | 'fired';
  readonly timer: Timer;
}

/** The stored timer that a request of this generation leaves as it is. Undefined if the request would be armed. */
export function prevailingTimer(
  generation: number,
  { armed, fired }: Omit<TimerStanding, 'isRequested'>,
): PrevailingTimer | undefined {
  const isNewerArmed = armed !== undefined && armed.generation > (fired?.generation ?? 0);
  const timer = isNewerArmed ? armed : fired;
  return timer !== undefined && timer.generation >= generation
    ? { state: isNewerArmed ? 'armed' : 'fired', timer }
    : undefined;
}

/** Decides about a request. Each generation is armed once, unless it has fired or a newer one has replaced it. */
export function planTimer(timer: Timer, { armed, fired }: StoredTimer): TimerPlan {
  const prevailing = prevailingTimer(timer.generation, { armed: armed?.timer, fired });
  if (prevailing === undefined) return { kind: 'arm', expect: armed?.seq ?? 0 };
  const { generation, deadline } = prevailing.timer;
  if (prevailing.state === 'fired') return { kind: 'settled', why: 'fired' };
  if (generation > timer.generation) return { kind: 'settled', why: 'superseded' };
  if (deadline === timer.deadline) return { kind: 'settled', why: 'armed' };
  return {
    kind: 'refused',
    reason: `generation ${generation} is armed for ${new Date(deadline).toISOString()} already`,
  };
}

/** `isRequested`: a request for the timer waits for a daemon. */
export interface TimerStanding {
  readonly isRequested: boolean;
  readonly armed: Timer | undefined;
  readonly fired: Timer | undefined;
}

/** The timer that has fired, if it is of this generation or a higher one. Default: if no newer one is on its way. */
export function firedTimer({ isRequested, armed, fired }: TimerStanding, generation?: number): Timer | undefined {
  if (generation === undefined && isRequested) return undefined;
  return (fired?.generation ?? 0) >= (generation ?? armed?.generation ?? 1) ? fired : undefined;
}

/** Schedule in the broker's format. Precise to the millisecond, so that nothing fires early. */
export const scheduleOf = ({ deadline }: Timer): string => `@at ${new Date(deadline).toISOString()}`;

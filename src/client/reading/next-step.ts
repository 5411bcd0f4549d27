/** Decides what a read loop does next. A round goes through take, ask and pull, each at most once, and ends with a sleep. */

/**
 * `LOOK_MS` is the interval at which a reader checks whether a queued live post has become deliverable. A read that is about to
 * end waits for such a post, but no longer than the request timeout plus `UNDECIDED_MS`.
 */
const LOOK_MS = 50;
const UNDECIDED_MS = 2_000;
/** The longest time that a pull waits at the broker. */
const LONGEST_WAIT_MS = 30_000;
const FOR_EVER = Number.POSITIVE_INFINITY;

/**
 * `waitMs`: how long the pull waits at the broker; with 0 it returns at once, so that the loop learns whether there is a copy.
 * `isThorough`: the broker has to look into the stream, and not only at its count of copies. That is needed if the read
 * may end after this pull. It takes 25 ms, so a batch that already has a post does without it.
 */
export type PullStep = { readonly kind: 'pull'; readonly waitMs: number; readonly isThorough?: true };

export type Step =
  | { readonly kind: 'take' | 'ask' | 'end' }
  | PullStep
  /** Until the loop is woken, or for at most `ms`. The end of a pull wakes it. */
  | { readonly kind: 'sleep'; readonly ms?: number };

/** What a read knows of its posts. The members are those of `Puller`, `Demand` and `LiveQueue`. */
export interface Supply {
  /** Undefined if the read takes only live posts, and so is `demand`. */
  readonly puller:
    | {
        readonly isPulling: boolean;
        readonly isEmpty: boolean;
        isEmptySince(time: number): boolean;
        readonly pace: { readonly isCaughtUp: boolean };
      }
    | undefined;
  readonly demand:
    | { readonly isAsking: boolean; readonly isComing: boolean; readonly noneSince: number | undefined }
    | undefined;
  readonly live: { readonly isEmpty: boolean; readonly isTimed: boolean; readonly isUndecided: boolean };
  /** Timeout of a request. */
  readonly timeoutMs: number;
}

export interface Round {
  /** The last step of this round. After `take`, no post was there. */
  readonly last: Step['kind'] | undefined;
  /** What the machine `reading` allows. */
  readonly mayTake: boolean;
  readonly mayPull: boolean;
  /** How much longer the caller waits for a post; negative once that time has passed. */
  readonly leftMs: number;
  /** Whether the caller only adds to a batch that has a post already. */
  readonly isFillingBatch: boolean;
}

export function nextStep(supply: Supply, { last, mayTake, mayPull, leftMs, isFillingBatch }: Round): Step {
  if (last === undefined && mayTake) return { kind: 'take' };
  if (last === 'take' && leftMs <= 0 && isDrained(supply, -leftMs)) return { kind: 'end' };
  if (last !== 'ask' && last !== 'pull' && mustAsk(supply, leftMs)) return { kind: 'ask' };
  const pull = last !== 'pull' && mayPull ? nextPull(supply, leftMs, isFillingBatch) : undefined;
  return pull ?? sleep(supply, leftMs);
}

/** The broker has no copy, the daemon has none left to release, and no queued live post is about to become deliverable. */
function isDrained({ puller, demand, live, timeoutMs }: Supply, overdueMs: number): boolean {
  const isEmpty = puller?.isEmptySince(demand?.noneSince ?? FOR_EVER) ?? true;
  return isEmpty && (!live.isUndecided || overdueMs > timeoutMs + UNDECIDED_MS);
}

const mustAsk = ({ puller, demand }: Supply, leftMs: number): boolean =>
  leftMs <= 0 && puller?.isEmpty === true && demand?.isAsking === false && demand.noneSince === undefined;

/** Undefined if no pull is to be sent now. A pull waits at the broker only if that is known, or likely, to have no copy. */
export function nextPull(
  { puller, demand, live }: Supply,
  leftMs: number,
  isFillingBatch = false,
): PullStep | undefined {
  if (puller === undefined || puller.isPulling) return undefined;
  // Before a read ends, it waits for the daemon to say that no copy is coming, and then checks with one last pull.
  const isEnding = leftMs <= 0 && puller.isEmpty;
  if (isEnding && demand?.isAsking === true && !demand.isComing) return undefined;
  const isLast = isEnding && !puller.isEmptySince(demand?.noneSince ?? 0);
  const mayWait = (puller.isEmpty && !isLast) || (leftMs === FOR_EVER && live.isEmpty && puller.pace.isCaughtUp);
  const waitMs = leftMs > 0 ? Math.ceil(Math.min(leftMs, LONGEST_WAIT_MS)) : LOOK_MS;
  if (mayWait) return { kind: 'pull', waitMs };
  const mayEnd = leftMs !== FOR_EVER && demand?.noneSince !== undefined;
  return { kind: 'pull', waitMs: 0, ...(mayEnd && !isFillingBatch && { isThorough: true }) };
}

function sleep({ puller, live }: Supply, leftMs: number): Step {
  const isLooking = leftMs === FOR_EVER ? live.isTimed : !live.isEmpty;
  if (isLooking) return { kind: 'sleep', ms: LOOK_MS };
  if (puller !== undefined) return { kind: 'sleep' };
  return { kind: 'sleep', ms: leftMs > 0 ? Math.min(leftMs, LONGEST_WAIT_MS) : LOOK_MS };
}

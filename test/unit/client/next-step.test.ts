/** What a read loop does next, by what it knows. */
import { expect, it } from 'vitest';
import { nextStep } from '../../../src/client/reading/next-step.ts';

const FOR_EVER = Number.POSITIVE_INFINITY;
const [TAKE, ASK, END, SLEEP] = ['take', 'ask', 'end', 'sleep'].map((kind) => ({ kind }));
const pull = (waitMs) => ({ kind: 'pull', waitMs });
const sleep = (ms) => ({ kind: 'sleep', ms });

/** By default a take has just found no post, the caller waits no longer, and nothing is known of broker and daemon. */
function stepOf({ emptyAt, noneSince, liveOnly, live, ...facts }) {
  const { isPulling = false, isCaughtUp = false, isAsking = false, isComing = false, ...round } = facts;
  const isEmpty = emptyAt !== undefined;
  const puller = { isPulling, isEmpty, isEmptySince: (time) => isEmpty && emptyAt >= time, pace: { isCaughtUp } };
  const supply = {
    ...(!liveOnly && { puller, demand: { isAsking, isComing, noneSince } }),
    live: { isEmpty: live === undefined, isTimed: live === 'timed', isUndecided: live === 'undecided' },
    timeoutMs: 5_000,
  };
  return nextStep(supply, { last: 'take', mayTake: true, mayPull: true, leftMs: 0, ...round });
}

it.each([
  ['a round begins', { last: undefined }, TAKE],
  ['copies are being sorted', { last: undefined, mayTake: false, mayPull: false }, SLEEP],
  [
    'nothing may surface, although all is drained',
    { last: undefined, mayTake: false, mayPull: false, emptyAt: 2, noneSince: 1 },
    SLEEP,
  ],
  ['nothing is known of the broker', {}, pull(0)],
  ['the pull is under way', { isPulling: true }, SLEEP],
  ['this round has pulled', { last: 'pull' }, SLEEP],
  ['a lost pull pauses the pulls', { mayPull: false }, SLEEP],
  ['the broker is empty, and the caller waits', { emptyAt: 1, leftMs: 700.2 }, pull(701)],
  ['the broker is empty, and the caller follows', { emptyAt: 1, leftMs: FOR_EVER }, pull(30_000)],
  ['a follower has caught up', { isCaughtUp: true, leftMs: FOR_EVER }, pull(30_000)],
  ['a follower has caught up, and a live post waits', { isCaughtUp: true, leftMs: FOR_EVER, live: 'timed' }, pull(0)],
  ['a reader with a deadline has caught up', { isCaughtUp: true, leftMs: 700 }, pull(0)],
  ['the broker is empty, and the daemon has not said so', { emptyAt: 1 }, ASK],
  ['this round has asked', { emptyAt: 1, last: 'ask', isAsking: true }, SLEEP],
  ['the daemon’s answer is on its way', { emptyAt: 1, isAsking: true }, SLEEP],
  ['the daemon has promised a copy, and is asked again', { emptyAt: 1, isAsking: true, isComing: true }, pull(50)],
  ['the daemon has said none after the last pull', { emptyAt: 1, noneSince: 2 }, { ...pull(0), isThorough: true }],
  ['a post was read after the daemon said none', { noneSince: 2 }, { ...pull(0), isThorough: true }],
  ['a batch has a post, and the daemon has said none', { noneSince: 2, isFillingBatch: true }, pull(0)],
  ['a follower’s pull cannot end its read', { noneSince: 2, leftMs: FOR_EVER }, pull(0)],
  ['a pull has found nothing after the daemon said none', { emptyAt: 2, noneSince: 1 }, END],
  ['all is drained, but the caller still waits', { emptyAt: 2, noneSince: 1, leftMs: 1 }, pull(1)],
  [
    'all is drained, but a live post is undecided',
    { emptyAt: 2, noneSince: 1, live: 'undecided', leftMs: -7_000 },
    pull(50),
  ],
  ['a live post has been undecided for too long', { emptyAt: 2, noneSince: 1, live: 'undecided', leftMs: -7_001 }, END],
  ['a live post waits beside a pull', { isPulling: true, live: 'undecided', leftMs: 700 }, sleep(50)],
  ['a follower’s live post has a time', { isPulling: true, live: 'timed', leftMs: FOR_EVER }, sleep(50)],
  ['a follower’s live post has no time', { isPulling: true, live: 'undecided', leftMs: FOR_EVER }, SLEEP],
  ['a read of live posts has none', { liveOnly: true }, END],
  ['a read of live posts waits', { liveOnly: true, leftMs: 700 }, sleep(700)],
  ['a read of live posts follows', { liveOnly: true, leftMs: FOR_EVER }, sleep(30_000)],
  ['a read of live posts is offline', { liveOnly: true, last: undefined, mayTake: false }, sleep(50)],
])('the read loop’s next step when %s', (_, facts, step) => {
  expect(stepOf(facts)).toEqual(step);
});

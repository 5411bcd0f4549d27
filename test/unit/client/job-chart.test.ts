/** `judgeJob` gives the state of the chart `job`, after every series of facts that the chart allows. */
import { expect, it } from 'vitest';
import { initialTransition, transition } from 'xstate';
import { isOutcome, JOB_STATES, judgeJob } from '../../../src/domain/client/job.ts';
import { jobMachine } from '../../../src/machines/client/job.machine.ts';
import { FACTS } from '../../paths/client/job.samples.ts';

const replyWith = (mark) => ({ parts: [{ kind: 'text', text: '' }], direct: { uid: 'a'.repeat(26), ...mark } });
const recorded = (record) => (evidence) => [{ ...evidence, record }];
const posted = (evidence, mark) => ({ ...evidence, replies: [...evidence.replies, replyWith(mark)] });
const queued = recorded({ state: 'pending', delivered: false });

/** What the daemon's record and the posts may say after each fact. */
const TRACES = {
  'job.taken': recorded({ state: 'pending', delivered: true, runningMs: 5 }),
  'job.returned': recorded({ state: 'pending', delivered: true, returned: true }),
  'reports.stopped': recorded({ state: 'pending', delivered: true }),
  'job.suspended': recorded({ state: 'pending', waitsFor: { to: 'ann', id: 'child', since: 1 } }),
  'job.woken': queued,
  'job.retried': queued,
  'job.parked': (evidence) => [
    { ...posted(evidence, { reply: true, outcome: 'parked' }), record: { state: 'parked' } },
  ],
  'job.confirmed': recorded({ state: 'absent' }),
  'job.dropped': recorded({ state: 'absent' }),
  'job.removed': (evidence) => [
    { ...evidence, record: { state: 'absent' }, isCancelled: true },
    ...['cancelled', 'quota', 'recipient', 'removed'].map((why) => ({ ...evidence, record: { state: 'gone', why } })),
  ],
  'reply.posted': (evidence) => [posted(evidence, { reply: true })],
  'no-reply.posted': (evidence) => [posted(evidence, { reply: true, outcome: 'no-reply' })],
};

const leafOf = (value) => (typeof value === 'string' ? value.toLowerCase() : leafOf(Object.values(value)[0]));

/** Yields the chart's state and the evidence after each series of up to `left` facts. */
function* livesOf(snapshot, evidence, facts, left) {
  yield { facts, state: leafOf(snapshot.value), evidence };
  for (const type of left > 0 && snapshot.status === 'active' ? FACTS : []) {
    if (!snapshot.can({ type })) continue;
    const [next] = transition(jobMachine, snapshot, { type });
    for (const after of TRACES[type](evidence)) yield* livesOf(next, after, [...facts, type], left - 1);
  }
}

const [sent] = queued({ replies: [], isCancelled: false, isCut: false });
const lives = [...livesOf(initialTransition(jobMachine)[0], sent, [], 6)];

it('judgeJob and the chart agree after every series of up to six facts, and these reach every state', () => {
  const wrong = lives.filter(({ state, evidence }) => judgeJob(evidence).state !== state);
  expect(wrong.map(({ facts }) => facts.join(', '))).toEqual([]);
  expect(new Set(lives.map(({ state }) => state))).toEqual(new Set(JOB_STATES));
});

it('a sender waits on while its job is pending, or its state is unknown', () => {
  expect(JOB_STATES.filter((state) => !isOutcome(state))).toEqual(['queued', 'running', 'waiting', 'unknown']);
});

import { expect, it } from 'vitest';
import { judgeAgent, WARN_AFTER_MS as LONG } from '../../src/domain/verdict.ts';

const bob = { member: `local.bob.${'a'.repeat(26)}`, pending: 3, handedOff: 3, oldestAgeMs: 9 * LONG, givenUp: 0 };
const running = (run: object) => ({ readers: 1, running: 1, runs: [{ seq: 7, ...run }] });

it.each([
  [{}, 'fine', '3 pending'],
  [{ readers: 1, running: 1 }, 'fine', '1 running; 3 pending; the oldest is 45 min old'],
  [{ readers: 0, directAgeMs: LONG - 1 }, 'fine', 'away; 3 pending'],
  [{ readers: 1, listening: true, quietMs: LONG }, 'fine', 'listening; 3 pending; the oldest is 45 min old'],
  [{ readers: 1, quietMs: LONG, oldestAgeMs: 10 }, 'fine', 'connected; 3 pending; the oldest is 0 s old'],
  [running({ ms: LONG - 1 }), 'fine', 'running #7 for 4 min; 2 queued; the oldest is 45 min old'],
  [{ ...running({ ms: LONG }), pending: 0 }, 'fine', 'up to date'],
  [{ readers: 0, shortfall: { count: 2 } }, 'fine', 'away; 3 pending'],
  [running({ ms: LONG, note: 'a\nb' }), 'warning', 'running #7 for 5 min ("a\\nb"); 2 queued'],
  [
    { readers: 0, directAgeMs: LONG },
    'warning',
    'no reader; a direct post has waited for 5 min; for a program, start a worker or reader',
  ],
  [
    { readers: 0, listening: true, directAgeMs: LONG },
    'warning',
    'listening; a direct post has waited for 5 min; for a program, start a worker or reader',
  ],
  [{ pending: 0, givenUp: 2 }, 'warning', '2 kept until its permissions can be found'],
  [{ ...running({ ms: LONG }), parked: 4 }, 'failing', '4 parked; running #7 for 5 min; 2 queued'],
  [{ pausedMs: 9_000, quietMs: LONG }, 'failing', 'its posts keep failing, so it pauses for 9 s more'],
  [{ stall: { seq: 7, ms: 61_000 } }, 'failing', 'has been unable to settle #7 for 61 s'],
  [{ behind: true, shortfall: { count: 2 } }, 'failing', '2 missed, because its quota was reached'],
])('an agent with %j is %s: %s', (evidence, level, text) => {
  const verdict = judgeAgent({ ...bob, ...evidence });
  expect(verdict).toMatchObject({ level, text });
  expect(verdict.command === undefined).toBe(level === 'fine');
});

it.each([
  [{}, 'cotal job --to bob'],
  [{ parked: 4 }, 'cotal parked bob'],
])('an unattended direct post gives the command of a person, also with %j', (evidence, command) => {
  const verdict = judgeAgent({ ...bob, readers: 0, directAgeMs: LONG, ...evidence });
  expect(verdict).toMatchObject({ command, answerCommand: 'cotal answer --as bob' });
  expect(judgeAgent({ ...bob, readers: 0, ...evidence })).not.toHaveProperty('answerCommand');
});

it('a post that may be a hosted message gets no number, in the text or in the advice', () => {
  const evidence = { ...bob, ...running({ ms: LONG }), mayBeHosted: true };
  expect(judgeAgent(evidence).command).toBe('cotal inbox --as bob --no-confirm');
  expect(judgeAgent({ ...evidence, stall: { seq: 7, ms: 61_000 } }).text).toBe(
    'has been unable to settle a post for 61 s; running a post for 5 min; 2 queued',
  );
});

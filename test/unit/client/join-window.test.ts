import { expect, it } from 'vitest';
import { JOINS_AT_ONCE, JoinWindow } from '../../../src/client/membership/join-window.ts';

const { signal } = new AbortController();
const turn = () => new Promise(setImmediate);

it('a client sends a window of joins at a time, and those that wait share the silence of a frozen daemon', async () => {
  const window = new JoinWindow();
  const answers = [];
  const join = () => window.run(() => new Promise((answer) => answers.push(answer)), signal);
  const joins = Array.from({ length: 3 * JOINS_AT_ONCE }, join);
  await turn();
  expect(answers).toHaveLength(JOINS_AT_ONCE);
  answers[0]({ type: 'durable.granted' });
  await turn();
  expect(answers).toHaveLength(JOINS_AT_ONCE + 1);
  for (const answer of answers) answer({ type: 'durable.unanswered' });
  expect((await Promise.all(joins)).filter(({ type }) => type === 'durable.unanswered')).toHaveLength(joins.length - 1);
  expect(answers).toHaveLength(JOINS_AT_ONCE + 1);
  void join();
  expect(answers).toHaveLength(JOINS_AT_ONCE + 2);
});

it('a membership whose row cannot be read does not fail the joins that wait', async () => {
  const window = new JoinWindow();
  const unreadable = window.run(async () => ({ type: 'durable.unanswered', reason: 'any', isOwnFault: true }), signal);
  const join = () => window.run(async () => ({ type: 'durable.granted' }), signal);
  const joins = await Promise.all(Array.from({ length: 2 * JOINS_AT_ONCE }, join));
  expect(joins.filter(({ type }) => type !== 'durable.granted')).toEqual([]);
  expect((await unreadable).type).toBe('durable.unanswered');
});

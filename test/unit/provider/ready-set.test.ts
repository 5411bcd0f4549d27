/** Hibernation keeps a node's tables and nothing of its memory, so a second `ReadySet` on the same tables is what wakes. */
import { DatabaseSync } from 'node:sqlite';
import { expect, it } from 'vitest';
import { ReadySet } from '../../../src/provider/registry/ready-set.ts';
import { NodeRecords } from '../../../src/provider/registry/records.ts';
import { sqliteObjectStore } from '../../../src/provider/server/object-store.ts';

/** Two connections, on each of which Ann and Bob are ready. */
function node() {
  const records = new NodeRecords(sqliteObjectStore(new DatabaseSync(':memory:')), 'workspace', 'node');
  const wake = (connection: string, look?) => new ReadySet(connection, records, look);
  const [ready] = ['one', 'two'].map((connection) => {
    const set = wake(connection);
    for (const agent of ['ann', 'bob']) set.step(agent, { type: 'cursor.sent', cursor: 7, skipped: 0 });
    set.store(['ann', 'bob']);
    return set;
  });
  return { ready, wake };
}

it('an agent that was withdrawn from a connection is not ready there after hibernation, and the others are', () => {
  const { ready, wake } = node();
  ready.step('ann', { type: 'agent.withdrawn' });
  expect([wake('one').agents(), wake('two').agents()]).toEqual([['bob'], ['ann', 'bob']]);
  expect(wake('one').of('bob').context).toEqual({ base: 7, sent: 7 });
});

it('a connection that has lost its provider has no ready agent after hibernation', () => {
  const { ready, wake } = node();
  ready.clear();
  expect([wake('one').agents(), wake('two').agents()]).toEqual([[], ['ann', 'bob']]);
});

it('an agent goes on after hibernation where it was: in its replay, or with the rows that it may have missed', () => {
  const { ready, wake } = node();
  ready.step('ann', { type: 'frames.written', seq: 9 });
  ready.step('bob', { type: 'page.empty' });
  ready.store(['ann', 'bob', 'never ready']);
  const woken = wake('one');
  expect(woken.behind()).toEqual(['ann', 'bob']);
  expect(woken.agents().map((agent) => [woken.of(agent).value, woken.of(agent).context.sent])).toEqual([
    [{ Ready: { Replaying: 'Reading' } }, 9],
    [{ Ready: { Draining: 'Reading' } }, 7],
  ]);
});

it('agents that are behind take turns, and one that is live or withdrawn has none', () => {
  const { ready } = node();
  ready.step('ann', { type: 'frames.written', seq: 8 });
  ready.step('bob', { type: 'rows.queued' });
  expect(ready.behind()).toEqual(['bob', 'ann']);
  ready.step('bob', { type: 'page.empty' });
  expect(ready.behind()).toEqual(['ann']);
  ready.step('bob', { type: 'rows.queued' });
  expect(ready.behind()).toEqual(['ann', 'bob']);
  ready.clear();
  ready.step('cat', { type: 'cursor.sent', cursor: 0, skipped: 0 });
  expect([ready.agents(), ready.behind()]).toEqual([['cat'], ['cat']]);
});

it('the inspector sees each ready agent as an actor of its own, from its start to its end', () => {
  const seen = [];
  const ready = node().wake('three', ({ id, session, event, after }) =>
    seen.push([id, session, event.type, after.status]),
  );
  ready.step('ann', { type: 'rows.queued' });
  ready.step('ann', { type: 'cursor.sent', cursor: 0, skipped: 0 });
  ready.step('ann', { type: 'page.empty' });
  ready.clear();
  expect(seen).toEqual([
    ['agent.three/ann', 'three/ann', 'xstate.init', 'active'],
    ['agent.three/ann', 'three/ann', 'cursor.sent', 'active'],
    ['agent.three/ann', 'three/ann', 'page.empty', 'active'],
    ['agent.three/ann', 'three/ann', 'agent.withdrawn', 'done'],
  ]);
});

/** Hibernation keeps a node's tables and nothing of its memory, so a second `ReadySet` on the same tables is what wakes. */
import { DatabaseSync } from 'node:sqlite';
import { expect, it } from 'vitest';
import { ReadySet } from '../../../src/provider/registry/ready-set.ts';
import { NodeRecords } from '../../../src/provider/registry/records.ts';
import { sqliteObjectStore } from '../../../src/provider/server/object-store.ts';

/** Two connections, on each of which Ann and Bob are ready. */
function node() {
  const records = new NodeRecords(sqliteObjectStore(new DatabaseSync(':memory:')), 'workspace', 'node');
  const wake = (connection: string) => new ReadySet(connection, records, undefined);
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

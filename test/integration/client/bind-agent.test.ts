/** Engine over a real SQLite: what two calls at once come to. */
import { expect, it } from 'vitest';
import { parseLimits } from '../../../src/domain/provider/limits.ts';
import { createAgent } from '../../../src/provider/engine/directory.ts';
import { type Engine, randomId } from '../../../src/provider/engine/engine.ts';
import { addWorkspace } from '../../../src/provider/engine/keys.ts';
import { bindAgent, createNode } from '../../../src/provider/engine/nodes.ts';
import { openSqlite, sqliteStorage } from '../../../src/provider/storage/sqlite.ts';
import { sql } from '../../support/provider/sql.ts';

it('when two nodes of the provider plane claim one agent at once, the first gets it and the second is refused', async () => {
  const storage = sqliteStorage(openSqlite(':memory:'));
  const engine: Engine = { storage, limits: parseLimits({}), now: () => Date.now(), newId: randomId };
  const { id: workspace } = await addWorkspace(engine, { name: 'test' });
  for (const node of ['one', 'two'])
    await createNode(engine, { workspace, node, name: node, role: 'broker', version: '1', proof: undefined });
  await createAgent(engine, { workspace, name: 'Ann', type: 'agent', metadata: {}, joinGeneral: false });
  const answers = await Promise.all(
    ['one', 'two'].map((node) => bindAgent(engine, { workspace, node, agent: 'Ann', only: node })),
  );
  expect(answers).toMatchObject([
    { outcome: 'bound', node: 'one' },
    { outcome: 'refused', code: 'agent_location_conflict' },
  ]);
  expect(await storage.query(sql('SELECT node_id FROM agent_node_bindings'))).toEqual([{ node_id: 'one' }]);
});

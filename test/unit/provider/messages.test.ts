import { expect, it } from 'vitest';
import { parseLimits } from '../../../src/domain/provider/limits.ts';
import type { SendableFrame } from '../../../src/domain/provider/server-frames.ts';
import { createAgent } from '../../../src/provider/engine/directory.ts';
import { type Engine, randomId } from '../../../src/provider/engine/engine.ts';
import { addWorkspace } from '../../../src/provider/engine/keys.ts';
import { postMessage } from '../../../src/provider/engine/messages.ts';
import { bindAgent, createNode } from '../../../src/provider/engine/nodes.ts';
import { openSqlite, sqliteStorage } from '../../../src/provider/storage/sqlite.ts';

it('the provider plane splits a large message to many agents into requests that a Durable Object can hold', async () => {
  const database = openSqlite(':memory:');
  const storage = sqliteStorage(database);
  const engine: Engine = { storage, limits: parseLimits({}), now: () => Date.now(), newId: randomId };
  const { id: workspace } = await addWorkspace(engine, { name: 'acme' });
  await createNode(engine, { workspace, node: 'n1', name: 'n1', role: 'broker', version: '1', proof: undefined });
  const names = Array.from({ length: 40 }, (_, nth) => `agent ${nth}`);
  for (const name of names) {
    await createAgent(engine, { workspace, name, type: 'agent', metadata: {}, joinGeneral: true });
    await bindAgent(engine, { workspace, node: 'n1', agent: name, only: undefined });
  }
  const requests: (readonly SendableFrame[])[] = [];
  const dispatcher = {
    async send({ frames }: { readonly frames: readonly SendableFrame[] }) {
      requests.push(frames);
      return frames.map(() => ({ delivered: true }) as const);
    },
  };
  const text = 'x'.repeat(256 * 1024);
  const post = { workspace, channel: 'general', text, mode: 'wait', sender: { name: 'ops' } } as const;
  const posted = await postMessage(engine, dispatcher, post);
  expect(posted).toMatchObject({ recipients: names.map(() => ({ state: 'delivered' })) });
  expect(requests.flat().map((frame) => frame.type === 'deliver' && frame.agent)).toEqual(names.toSorted());
  for (const frames of requests) expect(JSON.stringify(frames).length).toBeLessThan(5 * 1024 * 1024);
  database.close();
});

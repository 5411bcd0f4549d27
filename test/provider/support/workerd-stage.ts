/** The stage on real workerd: wrangler's harness with the worker under test, D1, and objects with their own SQLite. */
import { createTestHarness } from 'wrangler';
import { divided } from './bounds.ts';
import { type Doors, doorsOf } from './doors.ts';
import type { At, Stage, StageOptions } from './stage.ts';
import { WRANGLER_ENV } from './wrangler.ts';

/** The worker's configuration as wrangler takes it; the paths are relative to the root of the repository. */
export const workerConfig = (vars: Readonly<Record<string, string>>, migrations = 'src/provider/migrations') => ({
  name: 'plane3-provider-test',
  main: 'test/provider/subject/worker.ts',
  compatibility_date: '2026-10-01',
  durable_objects: {
    bindings: [
      { name: 'NODES', class_name: 'NodeDO' },
      { name: 'ECHO', class_name: 'EchoDO' },
    ],
  },
  migrations: [{ tag: 'v1', new_sqlite_classes: ['NodeDO', 'EchoDO'] }],
  d1_databases: [{ binding: 'DB', database_name: 'test', database_id: 'test', migrations_dir: migrations }],
  vars: { ...vars },
});

export interface WorkerdStage extends Stage, Pick<Doors, 'rawSend' | 'storage' | 'usage' | 'scheduled'> {
  /** Applies what lies in the folder of the migrations now and is not applied yet. */
  migrate(): Promise<void>;
  /** Runs the node's alarm as if its retry interval had passed. */
  sweep(at: At): Promise<unknown>;
}

/** @param migrations Another folder of migrations, absolute: for a database of before. */
export async function openWorkerd(
  { bounds = divided }: Pick<StageOptions, 'bounds'> = {},
  migrations?: string,
): Promise<WorkerdStage> {
  // The harness takes these only from the environment. Nothing but wrangler reads them.
  Object.assign(process.env, WRANGLER_ENV);
  const server = createTestHarness({
    root: process.cwd(),
    workers: [{ config: workerConfig(bounds, migrations) }],
  });
  const { url } = await server.listen();
  const worker = server.getWorker();
  const migrate = () => worker.applyD1Migrations('DB');
  await migrate();
  const { door, ...doors } = doorsOf(url);
  return {
    ...doors,
    kind: 'workerd',
    url: url.origin,
    migrate,
    sweep: async (at) => (await door(at, 'sweep')).json(),
    rotateWhileConnecting: async (at) => void (await door(at, 'rotate')),
    hibernate: ({ workspace, node }) =>
      worker
        .evictDurableObject('NodeDO', { name: `${workspace}:${node}`, webSockets: 'hibernate' })
        .catch((error: unknown) => {
          if (!String(error).includes('not currently running')) throw error;
        }),
    async reset(at) {
      await door(at, 'abort').catch(() => undefined);
    },
    logs: () =>
      server
        .getLogs()
        .map((log) => JSON.stringify(log))
        .join('\n'),
    close: () => doors.checkUsage().finally(() => server.close()),
  };
}

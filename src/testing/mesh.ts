/** `plane3/testing`: a real mesh for a test. The broker is a process of its own; daemon and manager run in this one. */
import { setMaxListeners } from 'node:events';
import { join } from 'node:path';
import { type Agent, connectAgent } from '../client/client.ts';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { FREE_PORT } from '../domain/launcher/mesh-settings.ts';
import { parseSpace } from '../domain/names.ts';
import { plainCopy } from '../domain/plain-copy.ts';
import { type Manager, type ManagerOptions, openManager } from '../embedding/open-manager.ts';
import { keptCreds } from '../embedding/own-agent.ts';
import { createUp } from '../launcher/up.ts';
import { fieldsOf, type Patterns } from '../manager/agents.ts';
import { guardedJournal } from '../services/log/guarded-journal.ts';
import type { Journal } from '../services/ports.ts';
import { temporaryRoot } from './temporary-root.ts';

/** As for `openManager`, but nothing is logged without a `journal`, and `inspect` also sees the clients. */
export type MeshOptions = Pick<ManagerOptions, 'space' | 'journal' | 'inspect' | 'inspectorPort'>;

export interface TestMesh extends AsyncDisposable {
  readonly url: string;
  readonly root: string;
  readonly space: string;
  /** The value of COTAL_HOME with which `cotal --root ROOT` finds this mesh. */
  readonly home: string;
  readonly manager: Manager;
  /**
   * Adds an agent with this grant, and connects it. Without a grant, connects an agent that was added before.
   * @throws Plane3Error `agent.exists` with a grant, `manager.no-keys` without one.
   */
  agent(name: string, grant?: Patterns): Promise<Agent>;
  /** Closes the clients of `agent`, stops everything, and removes the folder. */
  stop(): Promise<void>;
}

const SILENT: Journal = { tell: () => {} };
/** The daemon starts beside the manager, which would otherwise ask for it again only after a second. */
const QUICK_START = { COTAL_MANAGER_RAIL_FIRST_GAP_MS: '50' };

/**
 * Starts a mesh in a temporary folder, on a free port of 127.0.0.1, and resolves when it delivers.
 * @throws Plane3Error `up.not-started` or `manager.ended`, with the cause. Nothing is left behind then.
 */
export async function startMesh(options: MeshOptions = {}): Promise<TestMesh> {
  const { inspect } = options;
  const space = parseSpace(options.space ?? 'main');
  const journal = guardedJournal(options.journal ?? SILENT, space);
  const { root, remove } = await temporaryRoot(space, journal);
  const home = join(root, 'home');
  const clients: Promise<Agent>[] = [];
  let url: string;
  let manager: Manager;
  try {
    url = await startBroker({ root, space, home, journal });
    const env = { ...QUICK_START, ...process.env };
    manager = await openManager({
      ...plainCopy(options),
      root,
      space,
      url,
      journal,
      env,
      daemon: true,
      signals: false,
    });
    await manager.ready();
  } catch (error) {
    await remove();
    throw error;
  }

  // Without its broker, the manager would keep a call waiting for ever, and the stop with it.
  const stopping = new AbortController();
  const { signal } = stopping;
  setMaxListeners(0, signal);
  const connect = async (name: string, grant?: Patterns): Promise<Agent> => {
    signal.throwIfAborted();
    const shared = { signal, ...(inspect && { inspect }) };
    // `manager.agent` would add one that is missing, and a test may have stopped the manager.
    if (!grant) return connectAgent({ ...shared, url, creds: keptCreds({ root, space }, `local.${name}`) });
    await manager.addAgent({ ...fieldsOf(grant), name }, { signal });
    return manager.agent(name, grant, shared);
  };
  const stopAll = async (): Promise<void> => {
    stopping.abort(new Plane3Error('manager.ended', { reason: 'the mesh was stopped' }));
    await Promise.allSettled(clients.map(async (client) => (await client).close()));
    await manager.stop().finally(remove);
  };
  let stopped: Promise<void> | undefined;
  const stop = (): Promise<void> => {
    stopped ??= stopAll();
    return stopped;
  };
  const agent: TestMesh['agent'] = async (name, grant) => {
    const client = connect(name, grant);
    clients.push(client);
    return client;
  };
  return { url, root, space, home, manager, agent, stop, [Symbol.asyncDispose]: stop };
}

/** Does what `cotal up --detach --no-delivery --no-manager` does, and returns the broker's address. */
async function startBroker(of: { root: string; space: string; home: string; journal: Journal }): Promise<string> {
  const { root, space, home, journal } = of;
  let url = '';
  const up = createUp({
    root,
    home,
    journal,
    asked: { space, open: false, tls: false, layout: {}, port: FREE_PORT, durability: 'relaxed', manager: true },
    delivery: false,
    manager: false,
    isForeground: false,
    progress: () => {},
    onUp: ({ broker }) => {
      url = broker.url;
    },
  });
  const { code, message, help } = await up.run();
  if (code !== 0) throw new Plane3Error('up.not-started', { reason: message, advice: help });
  return url;
}

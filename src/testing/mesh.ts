/** `plane3/testing`: a real mesh for a test. The broker is a process of its own; daemon and manager run in this one. */
import '../../bin/node-version.cjs';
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
import { checkNodeGlobals } from '../services/local/node-globals.ts';
import { guardedJournal } from '../services/log/guarded-journal.ts';
import type { Journal } from '../services/ports.ts';
import { temporaryRoot } from './temporary-root.ts';

/**
 * The options of `startMesh`, which mean the same as for `openManager`.
 *
 * - `space` is the name of the space. Default: `main`.
 * - `journal` is the logger of the mesh, and of the clients from `mesh.agent()`. Default: the mesh logs nothing, and
 *   those clients write their warnings and errors to stderr.
 * - `inspect` receives the XState inspection events of the manager, of the daemon, and of the clients from
 *   `mesh.agent()`.
 * - `inspectorPort` allows `cotal inspect` on this port.
 */
export type MeshOptions = Pick<ManagerOptions, 'space' | 'journal' | 'inspect' | 'inspectorPort'>;

/** A running mesh, as `startMesh` returns it. `await using` stops it at the end of the block. */
export interface TestMesh extends AsyncDisposable {
  /** The broker's URL. */
  readonly url: string;
  /** The temporary folder that is the mesh's workspace. */
  readonly root: string;
  /** The name of the space. */
  readonly space: string;
  /** The value of COTAL_HOME with which `cotal --root ROOT` finds this mesh. */
  readonly home: string;
  /** The mesh's manager, with which a test can add, change and retire agents. */
  readonly manager: Manager;
  /**
   * Adds an agent with this grant, and returns a connected client of it. Without a grant, it connects another client of
   * an agent that was added before.
   * @throws Plane3Error `agent.exists` if you pass a grant for an agent that exists; `manager.no-keys` if you pass none
   *   for an agent that does not; `manager.ended` after `mesh.stop()`; the errors of `manager.addAgent()` and
   *   `connectAgent`.
   */
  agent(name: string, grant?: Patterns): Promise<Agent>;
  /**
   * Closes the clients that `mesh.agent()` has returned, stops the daemon, the manager and the broker, and removes the
   * folder. It is safe to call it twice.
   */
  stop(): Promise<void>;
}

/** A logger that discards every event. */
const SILENT: Journal = { tell: () => {} };
/**
 * Makes the manager retry its first request to the daemon after 50 ms instead of a second. Both start at the same time,
 * so that request may come before the daemon is ready.
 */
const QUICK_START = { COTAL_MANAGER_RAIL_FIRST_GAP_MS: '50' };

/**
 * Starts a real mesh for a test, in a temporary folder and on a free port of 127.0.0.1. The broker is a process of its
 * own; the daemon and the manager run in this one. It resolves once posts are being delivered. Call `mesh.stop()` when
 * you are done.
 * @throws Plane3Error `name.space` for an invalid space; `start.globals` in a test environment such as jsdom;
 *   `up.not-started` or `manager.ended`, with the cause, if the mesh does not start. Nothing is left behind then.
 * @example
 * ```ts
 * import { textOf } from 'plane3/client';
 * import { startMesh } from 'plane3/testing';
 *
 * const mesh = await startMesh();
 * try {
 *   const alice = await mesh.agent('alice', { post: ['team.>'] });
 *   const bob = await mesh.agent('bob', { read: ['team.>'] });
 *   await bob.join('team.plan');
 *   await alice.post({ channel: 'team.plan', text: 'hello' });
 *
 *   const batch = await bob.take({ waitMs: 10_000 });
 *   console.log(batch.posts.map(({ message }) => textOf(message))); // [ 'hello' ]
 *   await batch.confirm();
 * } finally {
 *   await mesh.stop();
 * }
 * ```
 */
export async function startMesh(options: MeshOptions = {}): Promise<TestMesh> {
  checkNodeGlobals();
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

  // `stop()` aborts the calls of `agent()` that still wait. If the broker is down, they would wait for the manager for
  // ever, and `stop()` would wait for them.
  const stopping = new AbortController();
  const { signal } = stopping;
  const connect = async (name: string, grant?: Patterns): Promise<Agent> => {
    signal.throwIfAborted();
    const shared = { signal, ...(inspect && { inspect }), ...(options.journal && { journal: options.journal }) };
    // Without a grant, connect with the saved credential. `manager.agent` would add a missing agent instead of failing,
    // and needs a running manager, which the test may have stopped.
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

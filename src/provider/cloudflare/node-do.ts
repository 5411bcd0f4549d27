/**
 * NodeDO is the Durable Object of one node. Its sockets hibernate and keep their machines' snapshots as attachments.
 * Its own SQLite stores the bindings, unfinished departures and ready sets (docs/reference/provider-protocol.md,
 * rules 8 to 10). The rules are those of the shared registry.
 *
 * Only this worker can reach its paths, and it refuses requests that name another workspace or node.
 */
import { DurableObject } from 'cloudflare:workers';
import { z } from 'zod';
import { parseLimits } from '../../domain/provider/limits.ts';
import { name } from '../../domain/provider/names.ts';
import type { SendableFrame } from '../../domain/provider/server-frames.ts';
import { type Engine, randomId } from '../engine/engine.ts';
import { type Policy, policy } from '../registry/policy.ts';
import { type NodeSocket, noSteps, type ObjectStore, type Steps } from '../registry/ports.ts';
import { NodeRecords } from '../registry/records.ts';
import { NodeRegistry } from '../registry/registry.ts';
import type { Storage } from '../storage/port.ts';
import { CallBudget } from './call-budget.ts';
import { d1Storage } from './d1-storage.ts';
import { objectSocket } from './do-socket.ts';
import { type Env, objectName } from './env.ts';
import { workerJournal } from './journal.ts';

const deliver = z.strictObject({
  v: z.literal(1),
  type: z.literal('deliver'),
  delivery_id: name,
  agent_id: name,
  agent: name,
  msg_id: name,
  seq: z.number().int().min(1),
  mode: z.enum(['wait', 'steer']),
  payload: z.strictObject({ type: name, data: z.unknown() }),
  created_at: z.int().optional(),
});
const invoke = z.strictObject({
  v: z.literal(1),
  type: z.literal('action.invoke'),
  invocation_id: name,
  action: name,
  input: z.unknown(),
  agent_id: name.optional(),
  agent_name: name.optional(),
});
const frame = z.union([deliver, invoke]);
const location = { workspace: name, node: name, provider: name };
const sendBody = z.union([
  z.strictObject({ ...location, frame }),
  z.strictObject({ ...location, frames: z.array(frame).max(10_000) }),
]);

export class NodeDO extends DurableObject<Env> {
  readonly #sockets = new Map<WebSocket, NodeSocket>();
  readonly #budget = new CallBudget(() => {
    this.#setAlarm(null);
    this.#endAlarm?.();
  });
  #registry: NodeRegistry | undefined;
  /** Returns from the running alarm, because the next one cannot start before that. Its sweep goes on. */
  #endAlarm: (() => void) | undefined;

  constructor(ctx: DurableObjectState, env: Env) {
    super(ctx, env);
    this.#store.exec('CREATE TABLE IF NOT EXISTS identity (workspace TEXT NOT NULL, node TEXT NOT NULL)');
    const [row] = this.#store.exec('SELECT workspace, node FROM identity');
    if (row !== undefined) this.#open(String(row.workspace), String(row.node));
  }

  /** Overridden by tests to put something between the engine and D1. */
  protected storage(database: Storage): Storage {
    return database;
  }

  /** Overridden by tests to plant faults. They override `steps` to pause at named points. */
  protected decisions(): Policy {
    return policy;
  }

  protected steps(): Steps {
    return noSteps;
  }

  override async fetch(request: Request): Promise<Response> {
    this.#budget.renew();
    const { pathname, searchParams } = new URL(request.url);
    if (pathname === '/connect') return this.#connect(searchParams);
    if (pathname === '/send' && request.method === 'POST') return this.#send(request);
    if (pathname === '/revoke' && request.method === 'POST') return this.#revoke();
    return Response.json({ error: 'not_found' }, { status: 404 });
  }

  override webSocketMessage(socket: WebSocket, data: string | ArrayBuffer): Promise<void> {
    this.#budget.renew();
    return this.#registry?.received(this.#socket(socket), data) ?? Promise.resolve();
  }

  override webSocketClose(socket: WebSocket, code: number, reason: string): Promise<void> {
    // The peer waits for our half of the closing handshake. 1005 and 1006 stand for "no code" and cannot be sent.
    this.#socket(socket).close(code === 1005 || code === 1006 ? 1000 : code, reason);
    return this.#gone(socket);
  }

  override webSocketError(socket: WebSocket): Promise<void> {
    return this.#gone(socket);
  }

  override alarm(): Promise<void> {
    this.#budget.renew();
    return new Promise((resolve, reject) => {
      this.#endAlarm = resolve;
      this.ctx.waitUntil(Promise.resolve(this.#registry?.alarm()).then(resolve, reject));
    });
  }

  /** While a call waits for the next event, the alarm is due at once. Its sweep sets the next one. */
  #setAlarm(wanted: number | null): void {
    const at = this.#budget.isAwaited ? Date.now() + 1 : wanted;
    void (at === null ? this.ctx.storage.deleteAlarm() : this.ctx.storage.setAlarm(at));
  }

  async #gone(socket: WebSocket): Promise<void> {
    this.#budget.renew();
    await this.#registry?.closed(this.#socket(socket));
    this.#sockets.delete(socket);
  }

  async #connect(query: URLSearchParams): Promise<Response> {
    const workspace = query.get('workspace');
    const node = query.get('node');
    if (workspace === null || node === null || !this.#isOurs(workspace, node))
      return Response.json({ error: 'another node' }, { status: 403 });
    const registry = this.#registry ?? this.#open(workspace, node, true);
    const { 0: client, 1: server } = new WebSocketPair();
    this.ctx.acceptWebSocket(server);
    registry.opened(this.#socket(server));
    return new Response(null, { status: 101, webSocket: client });
  }

  async #send(request: Request): Promise<Response> {
    const parsed = sendBody.safeParse(await request.json().catch(() => undefined));
    if (!parsed.success)
      return Response.json({ error: parsed.error.issues[0]?.message ?? 'malformed' }, { status: 400 });
    const { workspace, node, provider } = parsed.data;
    if (!this.#isOurs(workspace, node)) return Response.json({ error: 'another node' }, { status: 403 });
    const one = 'frame' in parsed.data;
    const frames = ('frame' in parsed.data ? [parsed.data.frame] : parsed.data.frames) as SendableFrame[];
    const results = (await this.#registry?.send(provider, frames)) ?? frames.map(() => NO_PROVIDER);
    return Response.json(one ? results[0] : { results });
  }

  async #revoke(): Promise<Response> {
    await this.#registry?.closeAll('revoked');
    return Response.json({});
  }

  #isOurs(workspace: string, node: string): boolean {
    return this.env.NODES.idFromName(objectName(workspace, node)).equals(this.ctx.id);
  }

  #socket(socket: WebSocket): NodeSocket {
    const known = this.#sockets.get(socket);
    if (known !== undefined) return known;
    const made = objectSocket(socket);
    this.#sockets.set(socket, made);
    return made;
  }

  get #store(): ObjectStore {
    const { sql } = this.ctx.storage;
    return {
      exec: (text, ...params) => sql.exec(text, ...params).toArray() as Record<string, string | number | null>[],
    };
  }

  /** The identity is stored with the first socket, because alarms and resets do not tell the object its names. */
  #open(workspace: string, node: string, isNew = false): NodeRegistry {
    if (isNew) this.#store.exec('INSERT INTO identity VALUES (?, ?)', workspace, node);
    const limits = parseLimits({ ...this.env });
    const engine: Engine = {
      storage: this.storage(this.#budget.limit(d1Storage(this.env.DB))),
      limits,
      now: () => Date.now(),
      newId: randomId,
    };
    this.#registry = new NodeRegistry({
      host: {
        workspace,
        node,
        now: engine.now,
        newId: randomId,
        sockets: () => this.ctx.getWebSockets().map((socket) => this.#socket(socket)),
        setAlarm: (at) => this.#setAlarm(at),
        background: (work) => this.ctx.waitUntil(work),
      },
      engine,
      records: new NodeRecords(this.#store, workspace, node),
      limits,
      journal: workerJournal,
      steps: this.steps(),
      policy: this.decisions(),
    });
    return this.#registry;
  }
}

const NO_PROVIDER = { delivered: false, reason: 'no_provider' } as const;

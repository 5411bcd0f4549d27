/**
 * The worker under test: the real NodeDO and edge, with a door for the tests. Production code has no switch for any of it.
 */

import { describeError } from '../../../src/domain/errors/catalogue.ts';
import { d1Storage } from '../../../src/provider/cloudflare/d1-storage.ts';
import { type Env, objectName } from '../../../src/provider/cloudflare/env.ts';
import { NodeDO as RealNodeDO } from '../../../src/provider/cloudflare/node-do.ts';
import worker from '../../../src/provider/cloudflare/worker.ts';
import type { Policy } from '../../../src/provider/registry/policy.ts';
import type { StepName, Steps } from '../../../src/provider/registry/ports.ts';
import type { Statement, Storage } from '../../../src/provider/storage/port.ts';
import { faulty, silent } from '../support/faults.ts';
import { Parking } from '../support/parking.ts';
import { otherToken, TroubledStorage } from '../support/troubled-storage.ts';
import { CountedD1, usage } from './counted-d1.ts';

/** Kept outside of the object: the real constructor asks for them before a field of ours exists. */
const parkings = new WeakMap<object, Parking>();
const troubles = new WeakMap<object, TroubledStorage>();

export class NodeDO extends RealNodeDO {
  readonly #d1: CountedD1;
  #rotates = false;

  constructor(ctx: DurableObjectState, env: Env) {
    const d1 = new CountedD1(env.DB);
    super(ctx, { ...env, DB: d1.binding });
    this.#d1 = d1;
  }

  override webSocketMessage(socket: WebSocket, data: string | ArrayBuffer): Promise<void> {
    this.#d1.invoked();
    return super.webSocketMessage(socket, data);
  }

  override webSocketClose(socket: WebSocket, code: number, reason: string): Promise<void> {
    this.#d1.invoked();
    return super.webSocketClose(socket, code, reason);
  }

  override webSocketError(socket: WebSocket): Promise<void> {
    this.#d1.invoked();
    return super.webSocketError(socket);
  }

  override alarm(): Promise<void> {
    this.#d1.invoked();
    return super.alarm();
  }

  protected override steps(): Steps {
    const parking = new Parking();
    parkings.set(this, parking);
    return parking;
  }

  protected override storage(database: Storage): Storage {
    const storage = new TroubledStorage(database);
    troubles.set(this, storage);
    return storage;
  }

  protected override decisions(): Policy {
    return faulty(undefined);
  }

  override async fetch(request: Request): Promise<Response> {
    const { pathname, searchParams } = new URL(request.url);
    const value = searchParams.get('value') ?? '';
    switch (pathname) {
      case '/test/park':
        parkings.get(this)?.park(value as StepName);
        return Response.json(null);
      case '/test/parked':
        return Response.json(parkings.get(this)?.parked ?? null);
      case '/test/release':
        parkings.get(this)?.release();
        return Response.json(null);
      case '/test/silence':
        silent.add(value);
        return Response.json(null);
      case '/test/trouble':
        troubles.get(this)?.plan(JSON.parse(value) ?? undefined);
        return Response.json(null);
      case '/test/rotate':
        this.#rotates = true;
        return Response.json(null);
      case '/test/abort':
        this.ctx.abort('reset by a test');
        return Response.json(null);
      case '/test/alarm':
        return Response.json(await this.ctx.storage.getAlarm());
      case '/test/sweep':
        this.ctx.storage.sql.exec('DELETE FROM retried');
        await this.alarm();
        return Response.json(null);
      case '/test/dump':
        return Response.json(await this.#dump());
      default:
        this.#d1.invoked();
        if (pathname === '/connect' && this.#rotates) {
          this.#rotates = false;
          const { workspace = '', node = '' } = Object.fromEntries(searchParams);
          await d1Storage(this.env.DB).batch([otherToken(workspace, node)]);
        }
        return super.fetch(request);
    }
  }

  async #dump(): Promise<object> {
    const tables = this.ctx.storage.sql
      .exec("SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE '\\_cf%' ESCAPE '\\' ORDER BY name")
      .toArray();
    return {
      alarm: await this.ctx.storage.getAlarm(),
      tables: Object.fromEntries(
        tables.map(({ name }) => [name, this.ctx.storage.sql.exec(`SELECT * FROM ${name} ORDER BY 1, 2`).toArray()]),
      ),
    };
  }
}

/** A bare echo in the same runtime, for the benchmark's ratio. */
export class EchoDO extends RealNodeDO {
  override async fetch(): Promise<Response> {
    const { 0: client, 1: server } = new WebSocketPair();
    this.ctx.acceptWebSocket(server);
    return new Response(null, { status: 101, webSocket: client });
  }

  override async webSocketMessage(socket: WebSocket, data: string | ArrayBuffer): Promise<void> {
    socket.send(data);
  }
}

interface Door extends Env {
  readonly ECHO: DurableObjectNamespace;
}

export default {
  async fetch(request, env): Promise<Response> {
    const { pathname, search } = new URL(request.url);
    if (pathname === '/test/echo') return env.ECHO.getByName('echo').fetch(request);
    const counted = { ...env, DB: new CountedD1(env.DB).binding };
    if (pathname === '/test/usage') return Response.json(usage);
    if (pathname === '/test/scheduled')
      return worker.scheduled({} as ScheduledController, counted).then(() => Response.json(null));
    if (pathname === '/test/sql') {
      const { statements, alone } = (await request.json()) as { statements: Statement[]; alone?: boolean };
      const storage = d1Storage(env.DB);
      const [first] = statements;
      const work = alone === true && first !== undefined ? storage.query(first) : storage.batch(statements);
      return work.then(
        (rows) => Response.json({ rows }),
        (error: unknown) => Response.json({ error: describeError(error) }),
      );
    }
    const door = /^\/test\/([^/]+)\/([^/]+)\/(.+)$/.exec(pathname);
    if (door === null) return worker.fetch(request, counted);
    const [, workspace = '', node = '', verb = ''] = door;
    const path = verb === 'send' ? '/send' : `/test/${verb}`;
    const body = request.method === 'POST' ? { body: await request.text() } : {};
    const object = env.NODES.getByName(objectName(decodeURIComponent(workspace), decodeURIComponent(node)));
    return object.fetch(`https://node${path}${search}`, { method: request.method, ...body });
  },
} satisfies ExportedHandler<Door>;

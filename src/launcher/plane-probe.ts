/** Asks the broker which daemon and manager are serving. Connects when needed, and keeps the connection for a while. */
import type { NatsConnection } from '@nats-io/nats-core';
import { askLiveness } from '../services/nats/rails/liveness.ts';
import { probeManager, probePlane } from '../services/nats/rails/serving-probe.ts';
import type { PlaneProbe } from './children.ts';
import type { Mesh } from './mesh.ts';

/** The principal of these requests. */
const PRINCIPAL = 'local.launcher';
/** How long to keep a connection: well below the lifetime of its credential. */
const KEPT_MS = 60_000;
/** Timeout of a request. */
const ASK_MS = 1_000;

export function planeProbe(of: { mesh: Pick<Mesh, 'connectAs'>; space: string; timeoutMs: number }): PlaneProbe {
  const { mesh, space } = of;
  const timeoutMs = Math.min(of.timeoutMs, ASK_MS);
  let open: { connection: NatsConnection; publicKey: string; until: number } | undefined;
  let last: Promise<unknown> = Promise.resolve();
  /** One after the other: the children are looked at simultaneously, and two of them would open two connections. */
  const inTurn = <T>(work: () => Promise<T>): Promise<T> => {
    const done = last.then(work);
    last = done;
    return done;
  };
  const close = async (): Promise<void> => {
    const old = open;
    open = undefined;
    await old?.connection.close().catch(() => {});
  };
  const over = async <T>(look: (of: { connection: NatsConnection; publicKey: string }) => Promise<T>) => {
    try {
      if (open !== undefined && (open.connection.isClosed() || Date.now() > open.until)) await close();
      open ??= { ...(await mesh.connectAs(PRINCIPAL)), until: Date.now() + KEPT_MS };
      return await look(open);
    } catch {
      await close();
      return undefined;
    }
  };
  return {
    look: () => inTurn(() => over((opened) => probePlane({ ...opened, space, principal: PRINCIPAL, timeoutMs }))),
    answers: (instance) =>
      inTurn(() =>
        over(async ({ connection }) => {
          const answers = await askLiveness({ connection, space, principal: PRINCIPAL, instance, timeoutMs });
          return answers.some((each) => each.instance === instance);
        }),
      ),
    manager: () => inTurn(() => over((opened) => probeManager({ ...opened, space, timeoutMs }))),
    close: () => inTurn(close),
  };
}

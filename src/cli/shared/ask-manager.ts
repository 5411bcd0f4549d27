/** Sends a request to the manager of a space. If no manager is serving, this process does the work itself. */
import { readManagerNumbers } from '../../domain/config.ts';
import { type ErrorCode, errorCatalogue, Plane3Error } from '../../domain/errors/catalogue.ts';
import type { ManagerArgs, ManagerOp } from '../../domain/manager/manager-rail.ts';
import { isCluster } from '../../domain/servers.ts';
import { readJson, shaped } from '../../domain/wire/message.ts';
import { replySchema } from '../../domain/wire/rail.ts';
import { buckets, LEASE_KEY, managerSubject } from '../../domain/wire/subjects.ts';
import { forCommand } from '../../launcher/cluster/command-connection.ts';
import { awaitLeaders } from '../../launcher/cluster/leaders.ts';
import { managerHandlers } from '../../manager/manager-work.ts';
import { MANAGER_ENDPOINT } from '../../manager/process.ts';
import { openWorkstation, type Workstation } from '../../manager/workstation.ts';
import { readSettings } from '../../services/local/broker/saved-settings.ts';
import { managerIdentity } from '../../services/local/keys/manager-identity.ts';
import { dialError } from '../../services/nats/connection/dial-error.ts';
import { describeFailure, parseDriverError } from '../../services/nats/connection/driver-errors.ts';
import { requestOnRail } from '../../services/nats/rails/rail-client.ts';
import { readRow } from '../../services/nats/rows/rows.ts';
import type { Journal } from '../../services/ports.ts';
import { CLI_PRINCIPAL, isOpen, withConnection } from './open-mesh.ts';
import { brokerOf, type Workspace } from './workspace.ts';

/** Longer than the longest operation: a retirement that waits for the daemon. */
const TIMEOUT_MS = 90_000;
/**
 * On a cluster these are done here: an election puts the manager's lease in doubt, and it then withholds its answer.
 * Each of their steps is a compare-and-set, so they need no lease.
 */
const DONE_HERE_ON_CLUSTER: readonly ManagerOp[] = ['provision', 'grant'];
/** Used when this process does the work itself: the command reports the outcome, so nothing is logged. */
const silentJournal: Journal = { tell: () => {} };

const clusterSettings = (workspace: Workspace): ReturnType<typeof readSettings> =>
  isCluster(brokerOf(workspace).url) ? readSettings(workspace.root) : undefined;
export const isOnCluster = (workspace: Workspace): boolean => clusterSettings(workspace) !== undefined;

/**
 * Returns the result, from the manager or from this process.
 * @throws Plane3Error `manager.unknown` if its lease row could not be read, `manager.silent`, and any error of the
 *   operation itself.
 */
export async function askManager<O extends ManagerOp>(
  workspace: Workspace,
  op: O,
  args: ManagerArgs<O>,
): Promise<Record<string, unknown>> {
  if (isOnCluster(workspace) && DONE_HERE_ON_CLUSTER.includes(op))
    return withWorkstation(workspace, (station) => workAt(workspace, station, op, args));
  return (
    (await requestManager(workspace, op, args, TIMEOUT_MS)) ??
    atWorkstation(workspace, (station) => workAt(workspace, station, op, args))
  );
}

/**
 * Returns the manager's result; undefined if no manager is serving.
 * @throws as `askManager` does.
 */
export function requestManager<O extends ManagerOp>(
  workspace: Workspace,
  op: O,
  args: ManagerArgs<O>,
  timeoutMs: number,
): Promise<Record<string, unknown> | undefined> {
  return withConnection(workspace, 'operator', async ({ connection }) => {
    const lease = await readRow({ connection, bucket: buckets(workspace.space).manager, key: LEASE_KEY });
    // If the row cannot be read, a manager may be serving, and we must not do its work at the same time.
    if (lease.kind === 'failed') throw new Plane3Error('manager.unknown', { reason: describeFailure(lease.failure) });
    if (lease.kind === 'absent') return undefined;
    const to = { subject: managerSubject(workspace.space, CLI_PRINCIPAL), principal: CLI_PRINCIPAL };
    try {
      const message = await requestOnRail({ connection, ...to, op, args, timeoutMs });
      const reply = shaped(replySchema, readJson(message.data));
      if (reply === undefined) throw new Plane3Error('manager.silent', { reason: 'its reply cannot be read' });
      if (!reply.ok) throw rebuildError(reply.error ?? { code: '', message: 'without a reason' });
      return reply.data as Record<string, unknown>;
    } catch (error) {
      if (error instanceof Plane3Error) throw error;
      const failure = parseDriverError(error);
      // The manager is not serving its rail yet, or it crashed and left its lease row behind.
      if (failure.kind === 'no-responders') return undefined;
      throw new Plane3Error('manager.silent', { reason: failure.kind }, { cause: error });
    }
  });
}

/**
 * Rebuilds an error of our own catalogue, so that it keeps its help text and exit code. Any other becomes
 * `manager.refused`.
 */
function rebuildError({ code, message, facts }: { code: string; message: string; facts?: unknown }): Plane3Error {
  return Object.hasOwn(errorCatalogue, code) && typeof facts === 'object' && facts !== null
    ? new Plane3Error(code as ErrorCode, facts as never)
    : (new Plane3Error('manager.refused', { reason: message }) as unknown as Plane3Error);
}

/** Runs `work` with the keys and the permissions of a manager. */
async function atWorkstation<T>(workspace: Workspace, work: (station: Workstation) => Promise<T>): Promise<T> {
  const { root, space } = workspace;
  const address = brokerOf(workspace);
  if (isOpen(address)) throw new Plane3Error('mesh.open', { space });
  const { url, tls } = address;
  const numbers = readManagerNumbers(process.env);
  const station = await openWorkstation({
    root,
    space,
    url,
    numbers,
    through: (connection) => forCommand(workspace, connection),
    ...(tls === undefined ? {} : { tls }),
  }).catch((error: unknown) => {
    throw error instanceof Plane3Error ? error : dialError(url, error);
  });
  return work(station).finally(() => station.close());
}

/** For work that needs no manager, because each of its steps is a compare-and-set. */
export async function withWorkstation<T>(workspace: Workspace, work: (station: Workstation) => Promise<T>): Promise<T> {
  const settings = clusterSettings(workspace);
  if (settings !== undefined) await awaitLeaders({ ...workspace, settings });
  return atWorkstation(workspace, work);
}

/** Does a manager's operation in this process. */
export async function workAt<O extends ManagerOp>(
  { root, space }: Workspace,
  station: Workstation,
  op: O,
  args: ManagerArgs<O>,
): Promise<Record<string, unknown>> {
  const identity = await managerIdentity({ root, space });
  const handlers = managerHandlers({
    root,
    space,
    family: { endpoint: MANAGER_ENDPOINT, instance: identity.instance },
    lifecycleUid: identity.lifecycleUid,
    incarnation: '',
    keys: station.keys,
    ports: station.ports,
    goals: () => station.connection,
    journal: silentJournal,
    processEpoch: () => 0,
    mayRenew: () => false,
    serves: false,
  });
  const handler = handlers[op] as (args: ManagerArgs<O>) => Promise<object>;
  return { ...(await handler(args)) };
}

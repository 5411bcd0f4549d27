/**
 * Provider rows (rules 4 and 8): registration and its rollback, stored liveness, and disconnects. Apart from the
 * registration itself, every write of a provider's row checks that the row still has the given instance, so that a late
 * write cannot change what another connection has taken over.
 */
import { type CapabilityVerdicts, isProtocolCapability } from '../../domain/provider/capabilities.ts';
import type { AdvertisedCapability } from '../../domain/provider/frames.ts';
import type { Projection } from '../../domain/provider/liveness.ts';
import { listed, numberIn, type Row, type Statement, sql, textIn } from '../storage/port.ts';
import { isAgentOf } from './agents.ts';
import { type Engine, type ProviderAt, seconds } from './engine.ts';
import { dispatchedTo, OPEN } from './invocations.ts';

/** A provider row before a registration. It is restored if the registration fails. */
export interface ProviderBefore {
  readonly instance: string;
  readonly capabilities: string;
  readonly handlers: number;
  readonly load: number | null;
  readonly active: number;
  readonly lastHeartbeatAt: number | null;
}

export interface NodeRegistration {
  readonly node: { readonly name: string; readonly role: string } | undefined;
  readonly before: ProviderBefore | undefined;
  /** Actions that other online providers of the node serve. */
  readonly taken: ReadonlySet<string>;
  /** Number of unreleased agents of this provider. */
  readonly agents: number;
  readonly isOnline: boolean;
  /** If the node is offline: the time of its last heartbeat, in seconds. */
  readonly offlineSince: number | undefined;
}

/** Condition on a row of `node_providers`: it is that of this provider. */
const isProvider = (at: ProviderAt): Statement =>
  sql`workspace_id = ${at.workspace} AND node_id = ${at.node} AND name = ${at.provider}`;

/** The same, and the row still has this instance. */
const isInstance = (at: ProviderInstance): Statement => sql`${isProvider(at)} AND instance_id = ${at.instance}`;

/** Condition for a statement on another table: the provider's row still has this instance. */
const holds = (at: ProviderInstance): Statement => sql`EXISTS (SELECT 1 FROM node_providers WHERE ${isInstance(at)})`;

/** Has a row if the provider is online, with any instance. A restore sets every provider offline. */
export const onlineProvider = (at: ProviderAt): Statement =>
  sql`SELECT 1 FROM node_providers WHERE ${isProvider(at)} AND status = 'online'`;

/** Reads everything that a registration needs, in one round trip. */
export async function readStanding(engine: Engine, at: ProviderAt): Promise<NodeRegistration> {
  const [nodes, rows, taken, agents] = await engine.storage.batch([
    sql`SELECT name, role, status, last_heartbeat_at FROM nodes WHERE workspace_id = ${at.workspace} AND id = ${at.node}`,
    sql`SELECT * FROM node_providers WHERE ${isProvider(at)}`,
    sql`SELECT a.name FROM actions a JOIN node_providers p
        ON p.workspace_id = a.workspace_id AND p.node_id = a.node_id AND p.name = a.provider_name
      WHERE a.workspace_id = ${at.workspace} AND a.node_id = ${at.node} AND a.provider_name <> ${at.provider}
        AND p.status = 'online'`,
    sql`SELECT count(*) AS n FROM agents WHERE location_node_id = ${at.node} AND provider_name = ${at.provider}
      AND released_at IS NULL AND workspace_id = ${at.workspace}`,
  ]);
  const node = nodes?.[0];
  return {
    node: node && { name: textIn(node, 'name') ?? '', role: textIn(node, 'role') ?? '' },
    before: beforeOf(rows?.[0]),
    taken: new Set(taken?.map((row) => textIn(row, 'name') ?? '')),
    agents: numberIn(agents?.[0], 'n') ?? 0,
    isOnline: rows?.[0]?.status === 'online',
    offlineSince: node?.status === 'offline' ? numberIn(node, 'last_heartbeat_at') : undefined,
  };
}

const beforeOf = (row: Row | undefined): ProviderBefore | undefined =>
  row && {
    instance: textIn(row, 'instance_id') ?? '',
    capabilities: textIn(row, 'capabilities') ?? '[]',
    handlers: numberIn(row, 'handlers_live') ?? 0,
    load: numberIn(row, 'load') ?? null,
    active: numberIn(row, 'active_agents') ?? 0,
    lastHeartbeatAt: numberIn(row, 'last_heartbeat_at') ?? null,
  };

export interface Registration extends ProviderInstance {
  readonly advertised: readonly AdvertisedCapability[];
  readonly verdicts: CapabilityVerdicts;
  readonly maxAgents: number;
  readonly tags: readonly string[];
  readonly version: string;
}

/** Stores a registration in one batch: provider row, node totals and actions. All of it can be rolled back. */
export async function writeRegistration(engine: Engine, registration: Registration): Promise<void> {
  const { workspace, node, provider, instance, advertised } = registration;
  const now = seconds(engine);
  await engine.storage.batch([
    sql`INSERT INTO node_providers
        (id, workspace_id, node_id, name, instance_id, capabilities, status, last_heartbeat_at, created_at)
      VALUES (${engine.newId('prv')}, ${workspace}, ${node}, ${provider}, ${instance}, ${listed(advertised)},
        'online', ${now}, ${now})
      ON CONFLICT (workspace_id, node_id, name) DO UPDATE SET instance_id = excluded.instance_id,
        capabilities = excluded.capabilities, status = 'online', last_heartbeat_at = excluded.last_heartbeat_at`,
    ...actionsOf(registration, registration.verdicts.actions),
    aggregateOf(registration),
  ]);
}

/** Stores what a registration says about its node. Call it only once the registration is accepted. */
export async function describeNode(engine: Engine, registration: Registration): Promise<void> {
  const { workspace, node, maxAgents, tags, version } = registration;
  await engine.storage.batch([
    sql`UPDATE nodes SET max_agents = ${maxAgents}, tags = ${listed(tags)}, version = ${version}
      WHERE workspace_id = ${workspace} AND id = ${node}`,
  ]);
}

/** The provider row as a registration leaves it. */
export const registeredRow = (
  engine: Engine,
  { instance, advertised }: Registration,
  before: ProviderBefore | undefined,
): ProviderBefore => ({
  handlers: 0,
  load: null,
  active: 0,
  ...before,
  instance,
  capabilities: listed(advertised),
  lastHeartbeatAt: seconds(engine),
});

const actionsOf = (at: ProviderInstance, actions: readonly AdvertisedCapability[]): readonly Statement[] => [
  sql`DELETE FROM actions
    WHERE workspace_id = ${at.workspace} AND node_id = ${at.node} AND provider_name = ${at.provider} AND ${holds(at)}`,
  sql`INSERT INTO actions (workspace_id, node_id, name, provider_name, kind, global, metadata)
    SELECT ${at.workspace}, ${at.node}, value ->> 'name', ${at.provider}, coalesce(value ->> 'kind', 'action'),
      coalesce(value ->> 'global', 0), coalesce(json_extract(value, '$.metadata'), '{}')
    FROM json_each(${listed(actions)}) WHERE ${holds(at)}
    ON CONFLICT (workspace_id, node_id, name) DO UPDATE SET provider_name = excluded.provider_name,
      kind = excluded.kind, global = excluded.global, metadata = excluded.metadata
    WHERE NOT EXISTS (SELECT 1 FROM node_providers p WHERE p.workspace_id = actions.workspace_id
      AND p.node_id = actions.node_id AND p.name = actions.provider_name AND p.status = 'online')`,
];

/** A node is online while one of its providers is. Its counts are their sums; its load and time are their highest. */
const aggregateOf = ({ workspace, node }: ProviderAt): Statement =>
  sql`UPDATE nodes SET (status, handlers_live, active_agents, load) = (
      SELECT CASE WHEN count(*) > 0 THEN 'online' ELSE 'offline' END, coalesce(sum(p.handlers_live), 0),
        coalesce(sum(p.active_agents), 0), max(p.load)
      FROM node_providers p WHERE p.workspace_id = nodes.workspace_id AND p.node_id = nodes.id AND p.status = 'online'),
      last_heartbeat_at = (SELECT max(p.last_heartbeat_at) FROM node_providers p
        WHERE p.workspace_id = nodes.workspace_id AND p.node_id = nodes.id)
    WHERE workspace_id = ${workspace} AND id = ${node}`;

export interface ProviderInstance extends ProviderAt {
  readonly instance: string;
}

/**
 * Stores the state from an accepted heartbeat, and returns whether the provider is online. Changes nothing if it is not, or
 * if the row belongs to another instance.
 */
export async function projectHeartbeat(engine: Engine, at: ProviderInstance, projection: Projection): Promise<boolean> {
  const [, , online] = await engine.storage.batch([
    sql`UPDATE node_providers SET handlers_live = ${projection.handlers}, load = ${projection.load},
        active_agents = ${projection.active}, last_heartbeat_at = ${seconds(engine)}
      WHERE ${isInstance(at)} AND status = 'online'`,
    aggregateOf(at),
    onlineProvider(at),
  ]);
  return online?.length === 1;
}

/**
 * Records a disconnect: the provider and its agents go offline, and so does the node if this was its last provider.
 * Invocations that were dispatched to it become pending again. Names, locations, bindings, cursors and times do not
 * change.
 */
export async function disconnectProvider(engine: Engine, at: ProviderInstance): Promise<void> {
  const gone = sql`EXISTS (SELECT 1 FROM node_providers WHERE ${isInstance(at)} AND status = 'offline')`;
  await engine.storage.batch([
    sql`UPDATE node_providers SET status = 'offline', handlers_live = 0, load = NULL, active_agents = 0
      WHERE ${isInstance(at)}`,
    sql`UPDATE agents SET status = 'offline'
      WHERE workspace_id = ${at.workspace} AND location_node_id = ${at.node} AND provider_name = ${at.provider}
        AND released_at IS NULL AND status <> 'offline' AND ${gone}`,
    sql`UPDATE action_invocations SET status = 'pending', dispatched_provider = NULL
      WHERE ${dispatchedTo(at)} AND ${OPEN} AND status = 'dispatched' AND ${gone}`,
    aggregateOf(at),
  ]);
}

/**
 * Restores a provider's row after a registration that failed to bind its connection, or after a disconnect that took
 * effect only when the instance had connected again. `agents` are online.
 */
export async function restoreProvider(
  engine: Engine,
  at: ProviderInstance,
  {
    instance,
    before,
    agents,
  }: { readonly instance: string; readonly before: ProviderBefore | undefined; readonly agents: readonly string[] },
): Promise<void> {
  await engine.storage.batch([
    ...(before === undefined ? [] : actionsOf(at, actionsBefore(before))),
    sql`UPDATE node_providers SET instance_id = ${instance}, status = 'online',
        capabilities = coalesce(${before?.capabilities ?? null}, capabilities),
        handlers_live = coalesce(${before?.handlers ?? null}, handlers_live),
        load = ${before?.load ?? null},
        active_agents = coalesce(${before?.active ?? null}, active_agents),
        last_heartbeat_at = coalesce(${before?.lastHeartbeatAt ?? null}, last_heartbeat_at)
      WHERE ${isInstance(at)}`,
    sql`UPDATE agents SET status = 'online'
      WHERE id IN (SELECT value FROM json_each(${listed(agents)})) AND ${isAgentOf(at)}`,
    aggregateOf(at),
  ]);
}

const actionsBefore = ({ capabilities }: ProviderBefore): readonly AdvertisedCapability[] =>
  (JSON.parse(capabilities) as AdvertisedCapability[]).filter(({ name }) => !isProtocolCapability(name));

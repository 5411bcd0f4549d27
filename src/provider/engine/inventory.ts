/**
 * Inventory (rule 5): a provider's authoritative list of its agents.
 *
 * - Listed agents that belong to the provider go online and get their cursor. One that was ready on the connection
 *   already is written only if something has changed.
 * - Listed agents whose node was removed become its own.
 * - Its agents that are not listed go offline.
 * - Any other listed agent is rejected with a code and does not affect the rest. One of its own that is rejected, for
 *   example because of a wrong name, counts as not listed.
 */
import type { InventoryMember } from '../../domain/provider/frames.ts';
import { type DeclarationFault, type DeclaredAgent, declarationFault } from '../../domain/provider/readiness.ts';
import { listed, numberIn, type Row, type Statement, sql, textIn } from '../storage/port.ts';
import { isAgentOf } from './agents.ts';
import { type Certificate, certificates, certifying } from './certify.ts';
import { type Engine, type ProviderAt, seconds } from './engine.ts';
import { dispatchedTo, OPEN } from './invocations.ts';
import { adoptAgents } from './nodes.ts';
import { unstuckIfUnsent } from './stuck.ts';

export interface InventoryOutcome {
  readonly certificates: readonly Certificate[];
  readonly rejected: readonly { readonly agent_id: string; readonly code: DeclarationFault }[];
  readonly rebound: number;
  readonly invocations: { readonly open: number; readonly completed: number };
}

/** @param ready the agents that are ready on this connection already */
export async function syncInventory(
  engine: Engine,
  at: ProviderAt,
  members: readonly InventoryMember[],
  ready: ReadonlySet<string>,
): Promise<InventoryOutcome> {
  let rows = await read(engine, at, members);
  if (rows.some((row) => row.location_node_id === null && row.origin_node_id !== null && row.released_at === null)) {
    await adoptAgents(engine, at, members);
    rows = await read(engine, at, members);
  }
  const known = new Map(rows.map((row) => [String(row.id), row]));
  const accepted = new Map<string, InventoryMember>();
  const rejected: { agent_id: string; code: DeclarationFault }[] = [];
  for (const member of members) {
    const row = known.get(member.agent_id);
    const code = declarationFault(member, row && declaredOf(row), at);
    if (code === undefined) accepted.set(member.agent_id, member);
    else rejected.push({ agent_id: member.agent_id, code });
  }
  const all = [...accepted.values()];
  const changed = all.filter((member) => !ready.has(member.agent_id) || differs(member, known.get(member.agent_id)));
  // The cursor of a ready agent for which nothing waits cannot skip anything.
  const idle = rows.filter(
    ({ id, ...row }) => accepted.has(String(id)) && ready.has(String(id)) && row.delivery_ack_seq === row.delivery_seq,
  );
  const waiting = new Set(accepted.keys());
  for (const { id } of idle) waiting.delete(String(id));
  const results = await engine.storage.batch([
    ...statements(engine, at, all, changed),
    ...certifying(engine, at, listed([...waiting])),
  ]);
  return {
    rejected,
    rebound: all.length,
    invocations: { completed: results[2]?.length ?? 0, open: numberIn(results[3]?.[0], 'n') ?? 0 },
    certificates: [
      ...idle.map((row) => ({ agent: String(row.id), cursor: Number(row.delivery_ack_seq), skipped: 0 })),
      ...certificates(results.slice(4)),
    ],
  };
}

const read = (engine: Engine, at: ProviderAt, members: readonly InventoryMember[]): Promise<readonly Row[]> =>
  engine.storage.query(
    sql`SELECT a.id, a.name, a.location_node_id, a.provider_name, a.released_at, b.status AS binding, a.status,
        a.session_ref, a.invocation_id, a.delivery_ack_seq, a.delivery_seq, a.origin_node_id
      FROM json_each(${listed([...new Set(members.map((member) => member.agent_id))])}) j
        JOIN agents a ON a.id = j.value
        LEFT JOIN agent_node_bindings b ON b.agent_id = a.id AND b.node_id = ${at.node}
      WHERE a.workspace_id = ${at.workspace}`,
  );

const differs = (member: InventoryMember, row: Row | undefined): boolean =>
  row?.status !== 'online' ||
  (['session_ref', 'invocation_id'] as const).some((key) => (member[key] ?? row[key]) !== row[key]);

const declaredOf = (row: Row): DeclaredAgent => ({
  id: textIn(row, 'id') ?? '',
  name: textIn(row, 'name') ?? '',
  node: textIn(row, 'location_node_id') ?? null,
  provider: textIn(row, 'provider_name') ?? '',
  released: numberIn(row, 'released_at') !== undefined,
  bound: textIn(row, 'binding') === 'active',
});

/** Absent agents go offline, changed ones go online, the invocations they name are completed, and open ones counted. */
function statements(
  engine: Engine,
  at: ProviderAt,
  members: readonly InventoryMember[],
  changed: readonly InventoryMember[],
): readonly Statement[] {
  const ids = listed(members.map((member) => member.agent_id));
  const withInvocation = listed(members.filter((member) => member.invocation_id !== undefined));
  return [
    sql`UPDATE agents SET status = 'offline'
      WHERE workspace_id = ${at.workspace} AND location_node_id = ${at.node} AND provider_name = ${at.provider}
        AND released_at IS NULL AND status <> 'offline' AND id NOT IN (SELECT value FROM json_each(${ids}))`,
    sql`UPDATE agents SET status = 'online', last_seen_at = ${seconds(engine)}, ${unstuckIfUnsent},
        session_ref = coalesce(j.value ->> 'session_ref', session_ref),
        invocation_id = coalesce(j.value ->> 'invocation_id', invocation_id)
      FROM json_each(${listed(changed)}) j WHERE agents.id = j.value ->> 'agent_id' AND ${isAgentOf(at)}`,
    sql`UPDATE action_invocations SET status = 'completed', completed_at = ${seconds(engine)}
      WHERE ${dispatchedTo(at)} AND status = 'dispatched'
        AND id IN (SELECT value ->> 'invocation_id' FROM json_each(${withInvocation})) RETURNING id`,
    sql`SELECT count(*) AS n FROM action_invocations WHERE ${dispatchedTo(at)} AND ${OPEN} AND status = 'dispatched'`,
  ];
}

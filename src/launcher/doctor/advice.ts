/** Chooses what to do about failed checks: one line for each, the first step first. */
import { NODES, standbyAdvice, workspaceAdvice } from './advice-table.ts';
import { type Fact, type FactOptions, hostIn, valueIn } from './fact.ts';
import { floodAdvice } from './flood-fact.ts';
import { commandsOf } from './mesh-commands.ts';
import { isStoreSilent } from './silent-store.ts';
import { UNDER_WAY_FACT } from './under-way.ts';

const NODES_OFF =
  'make room on the disks of the nodes whose JetStream is off, and restart them: docs/repairing.md#a-nodes-disk-is-full';

const WAIT =
  'let it finish, and check again; that takes longer if it has to load a backup, rebuild a part of the store, or wait for a lease';

const UNKNOWN =
  'the checks with "?" could not be made, for the reason beside each; that shows no fault, and the mesh may only be busy: check again';

/** A standby cannot restart the broker. */
const silentStoreAdvice = (restart: string, { kind }: FactOptions['way']): string =>
  kind === 'standby'
    ? 'if the store still does not answer after a minute, run "cotal doctor" in the workspace'
    : `if the store still does not answer after a minute, the broker may hang; restart it: ${restart}, or one node of a cluster at a time`;

type NodeStates = { size: number; online: string[]; off: string[] };

/**
 * A daemon that was killed, or has lost its broker, leaves its lease behind. An open mesh has no daemon, and beside an
 * embedded one `--standby` would start a second.
 */
function awaitsLease(facts: readonly Fact[], { way }: FactOptions): boolean {
  const isEmbedded = way.kind === 'embedded' || valueIn<{ embedded: true }>(facts, 'delivery.process').embedded;
  if (isEmbedded || facts.some(({ name, value }) => name === 'mode' && value === 'open')) return false;
  return facts.some(({ name, ok }) => ok === false && (name === 'broker.process' || name === 'delivery.process'));
}

/**
 * Only failed checks get advice. They usually explain the unknown ones, which otherwise get one common line.
 * A flood fails no check, and gets advice all the same.
 */
export function adviceFor(facts: readonly Fact[], options: FactOptions): string[] {
  const { way } = options;
  const failed = facts.filter(({ ok }) => ok === false).map(({ name }) => name);
  const isUnknown = failed.length === 0 && facts.some(({ ok }) => ok === null);
  const underWay = facts.find(({ name }) => name === UNDER_WAY_FACT);
  // Waiting does not cure a wrong clock.
  if (underWay && (isUnknown || failed.length > 0) && !failed.includes('broker.clock'))
    return [`${underWay.words}: ${WAIT}`];

  const commands = commandsOf(way, awaitsLease(facts, options));
  const table = way.kind === 'standby' ? standbyAdvice(way, commands) : workspaceAdvice(facts, options, commands);
  const fails = (checks: string): boolean => failed.some((name) => name === checks || name.startsWith(`${checks}.`));
  const due = Object.entries(table).flatMap(([name, advice]) =>
    advice && fails(name) && !advice.after?.some(fails) ? [advice] : [],
  );
  const alone = due.find(({ isAlone }) => isAlone);
  if (alone) return [alone.say];
  const host = hostIn(facts);
  if (host !== undefined && failed.includes('broker.answers')) {
    return [`run this in the container of the mesh (host ${host}), or in one that shares its network`];
  }

  const { size = 0, online = [], off = [] } = valueIn<NodeStates>(facts, 'cluster.nodes');
  const first = off.length === 0 ? [] : [NODES_OFF, ...(online.length + off.length < size ? [NODES.say] : [])];
  // Without a majority, most other checks fail for that reason.
  if (first.length > 0 && online.length <= size / 2) return first;
  const others = due.filter((each) => each !== NODES || first.length === 0).map(({ say }) => say);
  const ofStore = isStoreSilent(facts) && !fails('cluster') ? [silentStoreAdvice(commands.restart, way)] : [];
  return [...new Set([...first, ...(isUnknown ? [UNKNOWN] : others), ...ofStore, ...floodAdvice(facts)])];
}

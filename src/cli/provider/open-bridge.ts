/** Puts the bridge of `cotal provider --map` together, on the mesh of the command's workspace. */
import type { Profile } from '../../domain/auth/profiles.ts';
import { readNumbers } from '../../domain/config.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { type Member, readMember } from '../../domain/names.ts';
import { bridgedChannels, coverBridged } from '../../domain/provider/bridge.ts';
import { listAgents } from '../../manager/roster.ts';
import { Bridge } from '../../provider/link/bridge.ts';
import { onceResolved } from '../../services/daemon/bind-name-wait.ts';
import { meshKeys } from '../../services/local/keys/auth-store.ts';
import { mint } from '../../services/local/keys/mint.ts';
import { systemClock } from '../../services/local/processes/clock.ts';
import { bridgeMarks } from '../../services/local/workspace/provider-files.ts';
import { withdrawalFile } from '../../services/local/workspace/withdrawal-file.ts';
import { connectOnce } from '../../services/nats/connection/connect.ts';
import { unresolvedName } from '../../services/nats/connection/driver-errors.ts';
import type { RedialOptions } from '../../services/nats/connection/redialled.ts';
import { hostedDaemon } from '../../services/nats/rails/hosted-daemon.ts';
import { HostedEntries } from '../../services/nats/streams/hosted-entries.ts';
import type { Journal } from '../../services/ports.ts';
import type { Tally } from '../../services/tally.ts';
import type { Call } from '../shared/frame.ts';
import { withConnection } from '../shared/open-mesh.ts';
import { brokerOf, type Workspace } from '../shared/workspace.ts';

const PRINCIPAL = 'local.provider';
const HALF_A_DAY_MS = 12 * 3_600_000;
const DAY_S = 24 * 3_600;

interface OpenBridgeOptions {
  readonly base: URL;
  readonly nodeId: string;
  readonly map: ReadonlyMap<string, string>;
  readonly journal: Journal;
  readonly tally: Tally;
  readonly pollMs: number;
}

export async function openBridge(
  call: Call,
  setting: OpenBridgeOptions,
): Promise<{ bridge: Bridge; close(): Promise<void> }> {
  const { base, nodeId, journal, tally, pollMs } = setting;
  const workspace = call.workspace();
  const { space } = workspace;
  const members = await onceResolved(() => membersOf(workspace, setting), {
    clock: systemClock,
    numbers: readNumbers(process.env),
    unresolved: unresolvedName,
    tell: (facts) => journal.tell('link.nameless', facts),
    signal: call.stopped(),
  });
  const asDaemon = lineTo(workspace, { profile: 'delivery', space });
  const asManager = lineTo(workspace, { profile: 'manager', space, principal: PRINCIPAL });
  const inbox = new HostedEntries({ ...asDaemon, space, writer: 'provider-link', source: `${base.origin} ${nodeId}` });
  const daemon = hostedDaemon({ ...asManager, space, principal: PRINCIPAL });
  const marks = bridgeMarks({ ...workspace, origin: base.origin, nodeId });
  const stores = { marks, withdrawals: withdrawalFile(workspace) };
  const bridge = new Bridge({ ...stores, inbox, daemon, members, space, node: nodeId, journal, tally, pollMs });
  return {
    bridge,
    async close() {
      await bridge.stop();
      await Promise.all([inbox.close(), daemon.close()]);
    },
  };
}

/** Each connection gets a credential of its own, which is kept only in memory. */
const lineTo = (workspace: Workspace, profile: Profile): RedialOptions => ({
  timeoutMs: 5_000,
  renewAfterMs: HALF_A_DAY_MS,
  async dial() {
    const { url, tls } = brokerOf(workspace);
    const keys = await meshKeys({ ...workspace, create: false });
    const credential = await mint(keys, { profile, name: PRINCIPAL, lifeS: DAY_S });
    const connection = await connectOnce({ url, name: 'cotal provider', credential, ...(tls && { tls }) });
    return { connection, publicKey: credential.publicKey };
  },
});

/**
 * The latest lifecycle of each mapped agent. If it is retired or may read nothing of the node, its messages wait.
 * @throws Plane3Error `link.no-agent` for an unknown name; `link.no-grant` if no agent may read anything of the node.
 */
async function membersOf(
  workspace: Workspace,
  { map, nodeId, journal }: OpenBridgeOptions,
): Promise<Map<string, Member>> {
  const listed = await withConnection(workspace, 'manager', ({ connection }) =>
    listAgents({ connection, space: workspace.space }),
  );
  const members = new Map<string, Member>();
  const barred = new Map<string, string>();
  for (const [hosted, principal] of map) {
    const found = listed.find((each) => each.principal === principal);
    const member = readMember(`${principal}.${found?.lifecycleUid ?? ''}`);
    if (member === undefined) throw new Plane3Error('link.no-agent', { agent: principal });
    if (found?.read && !coverBridged(found.read, nodeId)) barred.set(hosted, principal);
    members.set(hosted, member);
  }
  const channels = bridgedChannels(nodeId);
  for (const [hosted, agent] of barred) {
    if (barred.size === map.size) throw new Plane3Error('link.no-grant', { agent, channels });
    journal.tell('link.bridge-held-up', { agent: hosted, why: `${agent} may read none of ${channels}` });
  }
  return members;
}

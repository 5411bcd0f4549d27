import type { AnyStateMachine } from 'xstate';
import { clientMachine } from './client/client.machine.ts';
import { connectionMachine } from './client/connection.machine.ts';
import { demandMachine } from './client/demand.machine.ts';
import { durableMembershipMachine } from './client/durable-membership.machine.ts';
import { jobMachine } from './client/job.machine.ts';
import { postingMachine } from './client/posting.machine.ts';
import { questionMachine } from './client/question.machine.ts';
import { readingMachine } from './client/reading.machine.ts';
import { reconnectWaitMachine } from './client/reconnect-wait.machine.ts';
import { roomWaitMachine } from './client/room-wait.machine.ts';
import { brokerWatchMachine } from './daemon/broker-watch.machine.ts';
import { credentialMachine } from './daemon/credential.machine.ts';
import { daemonMachine } from './daemon/daemon.machine.ts';
import { jobWatchMachine } from './daemon/job-watch.machine.ts';
import { leaseMachine } from './daemon/lease.machine.ts';
import { nameWaitMachine } from './daemon/name-wait.machine.ts';
import { railsMachine } from './daemon/rails.machine.ts';
import { systemMachine } from './daemon/system.machine.ts';
import { hostMachine } from './embedding/host.machine.ts';
import { invokedDaemonMachine } from './embedding/invoked-daemon.machine.ts';
import { partMachine } from './embedding/part.machine.ts';
import { historyFollowMachine } from './history/history-follow.machine.ts';
import { doorMachine } from './inspector/door.machine.ts';
import { adoptionMachine } from './launcher/adoption.machine.ts';
import { childMachine } from './launcher/child.machine.ts';
import { launcherMachine } from './launcher/launcher.machine.ts';
import { preloadMachine } from './launcher/preload.machine.ts';
import { rebuildMachine } from './launcher/rebuild.machine.ts';
import { replacementMachine } from './launcher/replacement.machine.ts';
import { restoreMachine } from './launcher/restore.machine.ts';
import { stopMachine } from './launcher/stop.machine.ts';
import { storeCheckMachine } from './launcher/store-check.machine.ts';
import { listenerMachine } from './listen/listener.machine.ts';
import { attachMachine } from './manager/attach.machine.ts';
import { certificateMachine } from './manager/certificate.machine.ts';
import { evictionMachine } from './manager/eviction.machine.ts';
import { familyMachine } from './manager/family.machine.ts';
import { gateRepairMachine } from './manager/gate-repair.machine.ts';
import { managerMachine } from './manager/manager.machine.ts';
import { railWaitMachine } from './manager/rail-wait.machine.ts';
import { registrationMachine } from './manager/registration.machine.ts';
import { renewalMachine } from './manager/renewal.machine.ts';
import { resumptionMachine } from './manager/resumption.machine.ts';
import { retirementMachine } from './manager/retirement.machine.ts';
import { storeLimitMachine } from './manager/store-limit.machine.ts';
import { storeProofMachine } from './manager/store-proof.machine.ts';
import { inboxCallMachine } from './mcp/inbox-call.machine.ts';
import { bridgeRoundsMachine } from './provider/bridge-rounds.machine.ts';
import { providerAgentMachine } from './provider/provider-agent.machine.ts';
import { providerLinkMachine } from './provider/provider-link.machine.ts';
import { providerSocketMachine } from './provider/provider-socket.machine.ts';
import { reaperMachine } from './provider/reaper.machine.ts';
import { repairRunMachine } from './provider/repair-run.machine.ts';
import { handOffMachine } from './reader/hand-off.machine.ts';
import { laneMachine } from './reader/lane.machine.ts';
import { memberMachine } from './reader/member.machine.ts';
import { readerMachine } from './reader/reader.machine.ts';
import { scanMachine } from './reader/scan.machine.ts';
import { membershipMachine } from './registry/membership.machine.ts';
import { registryMachine } from './registry/registry.machine.ts';
import { sessionMachine } from './session/session.machine.ts';
import { timerWriterMachine } from './timers/timer-writer.machine.ts';
import { intakeMachine } from './work/intake.machine.ts';
import { workPoolMachine } from './work/work-pool.machine.ts';
import { workStopMachine } from './work/work-stop.machine.ts';
import { workerMachine } from './work/worker.machine.ts';
import { fanoutMachine } from './writer/fanout.machine.ts';

/**
 * Every state machine, by its folder. Path tests, mutation tests, diagrams and the inspector work through this list; a
 * test checks that no `*.machine.ts` file is missing from it.
 */
const parts: Readonly<Record<string, readonly AnyStateMachine[]>> = {
  daemon: [
    systemMachine,
    daemonMachine,
    brokerWatchMachine,
    credentialMachine,
    leaseMachine,
    railsMachine,
    jobWatchMachine,
    nameWaitMachine,
  ],
  writer: [fanoutMachine],
  reader: [handOffMachine, readerMachine, laneMachine, scanMachine, memberMachine],
  registry: [registryMachine, membershipMachine],
  timers: [timerWriterMachine],
  client: [
    clientMachine,
    connectionMachine,
    postingMachine,
    roomWaitMachine,
    reconnectWaitMachine,
    readingMachine,
    demandMachine,
    durableMembershipMachine,
    questionMachine,
    jobMachine,
  ],
  manager: [
    managerMachine,
    attachMachine,
    certificateMachine,
    evictionMachine,
    familyMachine,
    gateRepairMachine,
    railWaitMachine,
    registrationMachine,
    renewalMachine,
    resumptionMachine,
    retirementMachine,
    storeLimitMachine,
    storeProofMachine,
  ],
  embedding: [hostMachine, partMachine, invokedDaemonMachine],
  launcher: [
    launcherMachine,
    childMachine,
    stopMachine,
    preloadMachine,
    storeCheckMachine,
    restoreMachine,
    rebuildMachine,
    adoptionMachine,
    replacementMachine,
  ],
  provider: [
    providerLinkMachine,
    bridgeRoundsMachine,
    providerSocketMachine,
    providerAgentMachine,
    reaperMachine,
    repairRunMachine,
  ],
  mcp: [inboxCallMachine],
  listen: [listenerMachine],
  inspector: [doorMachine],
  work: [workPoolMachine, intakeMachine, workerMachine, workStopMachine],
  history: [historyFollowMachine],
  session: [sessionMachine],
};

/**
 * Machines whose actors may be restored from a stored snapshot. XState does not arm timers again on a restore, so a
 * machine that uses `after` is never restored: it starts from the beginning and reads the facts from the broker.
 */
const restorable: ReadonlySet<AnyStateMachine> = new Set<AnyStateMachine>([
  providerSocketMachine,
  providerAgentMachine,
  reaperMachine,
]);

export interface CatalogueEntry {
  /** The machine's id, which also names its file, samples, test and diagrams. */
  readonly name: string;
  readonly machine: AnyStateMachine;
  readonly restorable: boolean;
}

export const catalogue: readonly CatalogueEntry[] = Object.values(parts)
  .flat()
  .map((machine) => ({
    name: machine.id,
    machine,
    restorable: restorable.has(machine),
  }));

/** `<part>/<name>`: how the files of a machine begin in `src/machines/`, `test/paths/` and `diagrams/`. */
export const pathOf = (name: string): string =>
  `${Object.keys(parts).find((part) => parts[part]?.some(({ id }) => id === name))}/${name}`;

export const chartFile = (name: string): string => `${pathOf(name)}.svg`;

/**
 * The steps of `plane3/manager`, for a manager of your own. Each function here runs one state machine and returns a
 * promise; the machines are exported too. Each of them takes a signal: when it is aborted, the promise rejects with
 * its reason, and nothing more is sent.
 *
 *   const { ports, store } = await openWorkstation({ root, space, url });      // or managerPorts({ … }) with your own
 *   await waitForRail(ports, {}, { signal });
 *   await proveStore(ports, { store }, { signal });
 *   await repairGate(ports, { endpoint: 'manager', instance }, { signal });
 *   await register(ports, { endpoint: 'manager', instance, incarnation }, { signal });
 */

import { createActor } from 'xstate';
import { plainCopy } from '../domain/plain-copy.ts';
import type { AttachInput, AttachOutcome } from '../machines/manager/attach.machine.ts';
import type { EvictionOutcome, Freeze } from '../machines/manager/eviction.machine.ts';
import type { FamilyOutcome } from '../machines/manager/family.machine.ts';
import type { RepairOutcome } from '../machines/manager/gate-repair.machine.ts';
import type { RailWaitOutcome } from '../machines/manager/rail-wait.machine.ts';
import type { RegistrationOutcome } from '../machines/manager/registration.machine.ts';
import type { RetirementInput } from '../machines/manager/retirement.machine.ts';
import type { ProofOutcome } from '../machines/manager/store-proof.machine.ts';
import type { Journal, SecretStore } from '../services/ports.ts';
import { type AttachPorts, bindAttach } from './bind-attach.ts';
import { bindEviction, bindFamily, type Family } from './bind-family.ts';
import { bindGateRepair, bindRegistration } from './bind-gate.ts';
import { bindRailWait, bindStoreProof } from './bind-rail.ts';
import { bindRenewal, type RenewalPorts } from './bind-renewal.ts';
import { bindRetirement } from './bind-retirement.ts';
import { bindStoreLimit } from './bind-store-limit.ts';
import {
  clearingBounds,
  evictionInput,
  familyInput,
  proofInput,
  railBounds,
  railWaitInput,
  registrationInput,
} from './handshakes.ts';
import type { EmbeddedPorts, ManagerPorts } from './ports.ts';
import { type Retired, retireBy } from './retire.ts';
import { type Cancellable, type Oversight, runToEnd } from './run.ts';
import { type Attached, sessionOf } from './session.ts';
import type { Workstation } from './workstation.ts';

export { Plane3Error } from '../domain/errors/catalogue.ts';
export { type ManagerNumbers, managerNumbers } from '../domain/manager/manager-numbers.ts';
export type { StoreIdentity } from '../domain/manager/store-proof.ts';
export { attachMachine } from '../machines/manager/attach.machine.ts';
export { familyMachine } from '../machines/manager/family.machine.ts';
export { gateRepairMachine } from '../machines/manager/gate-repair.machine.ts';
export { registrationMachine } from '../machines/manager/registration.machine.ts';
export { renewalMachine } from '../machines/manager/renewal.machine.ts';
export { storeProofMachine } from '../machines/manager/store-proof.machine.ts';
export type { Inspect } from '../services/bind-effects.ts';
export { type Credential, credsText, readCreds } from '../services/credential.ts';
export { type JournalOptions, openJournal } from '../services/log.ts';
export type { Dial } from '../services/nats/connection/connect.ts';
export type { Clock, Journal, SecretStore, WritableStore } from '../services/ports.ts';
export { addAgent, grantAgent, type IssuedAgent, listAgents, resignAgents, rotateAgent } from './agents.ts';
export { evictionMachine, railWaitMachine, retirementMachine } from './former-names.ts';
export { bindHandshakes, type Handshakes } from './handshakes.ts';
export { type ManagerPortsOptions, managerPorts } from './ports.ts';
export { revoker } from './revoker.ts';
export type { ListedAgent } from './roster.ts';
export { renewExpired, standingCredentials } from './standing.ts';
export { openWorkstation, type Workstation, type WorkstationOptions } from './workstation.ts';
export type { Attached, AttachPorts, Cancellable, EmbeddedPorts, ManagerPorts, RenewalPorts };
export { clearingBounds, railBounds };

/**
 * Repeats a request until a daemon answers, for up to `waitMs` (default 60 s). The default request asks for the
 * identity of the daemon's store.
 */
export function waitForRail(
  ports: Pick<ManagerPorts, 'line' | 'numbers'> & Oversight,
  asked: { op?: string; args?: unknown; waitMs?: number } = {},
  cancel: Cancellable = {},
): Promise<RailWaitOutcome> {
  return runToEnd(bindRailWait(ports), railWaitInput(ports, asked), ports, cancel);
}

/** Checks that the lease holder reads its credentials from `store`. */
export function proveStore(
  ports: Pick<ManagerPorts, 'line' | 'rows' | 'space' | 'numbers'> & Oversight,
  { store, waitMs }: { store: SecretStore; waitMs?: number },
  cancel: Cancellable = {},
): Promise<ProofOutcome> {
  return runToEnd(bindStoreProof({ ...plainCopy(ports), store }), proofInput(ports, waitMs), ports, cancel);
}

/**
 * Evicts the holders of a frozen family, and verifies that they are gone. A request names at most 256 holders, and its
 * result is recorded before the next one is sent.
 */
export function evictHolders(
  ports: Pick<ManagerPorts, 'line' | 'rows' | 'numbers'> & Oversight,
  asked: Freeze & { holders: readonly string[]; waitMs?: number },
  cancel: Cancellable = {},
): Promise<EvictionOutcome> {
  return runToEnd(bindEviction(ports), evictionInput(ports, asked), ports, cancel);
}

/** Revokes every credential of a frozen family, then evicts the holders. */
export function evictFamily(
  ports: ManagerPorts,
  asked: Freeze & { waitMs?: number },
  cancel: Cancellable = {},
): Promise<FamilyOutcome> {
  return runToEnd(bindFamily(ports), familyInput(ports, asked), ports, cancel);
}

/**
 * Opens a registration gate that a manager left frozen. If that is not safe, says why and leaves the gate unchanged.
 */
export function repairGate(
  ports: ManagerPorts,
  { endpoint, instance, waitMs }: Family & { waitMs?: number },
  cancel: Cancellable = {},
): Promise<RepairOutcome> {
  return runToEnd(bindGateRepair(ports), { endpoint, instance, ...clearingBounds(ports, waitMs) }, ports, cancel);
}

/**
 * Registers a manager: freezes the gate, revokes and evicts the previous holders, increments the process epoch, and
 * opens the gate.
 */
export function register(
  ports: EmbeddedPorts,
  asked: Family & { incarnation: string; opId?: string; waitMs?: number },
  cancel: Cancellable = {},
): Promise<RegistrationOutcome> {
  return runToEnd(bindRegistration(ports), registrationInput(ports, asked), ports, cancel);
}

/**
 * Retires an agent. A repeated call continues where the last attempt stopped; once everything is removed, it reports
 * zero. With the ports of a workstation, it also makes sure that the broker refuses whoever has that name.
 * @throws Plane3Error `keys.full`
 */
export function retire(
  ports: EmbeddedPorts,
  { principal, waitMs }: { principal: string; waitMs?: number },
  cancel: Cancellable = {},
): Promise<Retired> {
  const run = (input: RetirementInput) => runToEnd(bindRetirement(ports), input, ports, cancel);
  return retireBy(run, ports, { principal, ...clearingBounds(ports, waitMs) }, cancel);
}

/**
 * Renews the standing credentials until it is cancelled. The promise never resolves; it rejects with the signal's
 * reason.
 */
export function renewCredentials(
  ports: RenewalPorts,
  { waitMs }: { waitMs?: number } = {},
  cancel: Cancellable = {},
): Promise<never> {
  const input = { ...railBounds(ports, waitMs), retryMs: ports.numbers.renewalRetryMs };
  return runToEnd(bindRenewal(ports), input, ports, cancel) as Promise<never>;
}

/**
 * Keeps the limit of the store at the capacity that is left, and trims and ages out the history, by the settings of the
 * workspace. Once it has run, senders that get a slack beyond `--history` are refused while it does not.
 * The promise never resolves; it rejects with the signal's reason.
 */
export function keepStoreLimit(
  station: Workstation,
  { journal }: { journal: Journal },
  cancel: Cancellable = {},
): Promise<never> {
  const { machine, close } = bindStoreLimit({ station, journal });
  return runToEnd(machine, undefined as never, station.ports, cancel).finally(close) as Promise<never>;
}

/**
 * Issues a credential for a session. If this is cancelled, anything already issued is revoked again.
 * @returns `refused` with the outcome if the session already has a holder or its row could not be written.
 */
export async function attach(
  ports: Omit<AttachPorts, 'issued'>,
  { session, waitMs }: { session: string; waitMs?: number },
  cancel: Cancellable = {},
): Promise<Attached | { refused: AttachOutcome }> {
  cancel.signal?.throwIfAborted();
  ports.lost?.throwIfAborted();
  const { inspect = ports.inspect } = cancel;
  const input: AttachInput = { session, ...railBounds(ports, waitMs) };
  return sessionOf(createActor(bindAttach(ports), { input, ...(inspect && { inspect }) }).start(), cancel);
}

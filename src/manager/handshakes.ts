/** The manager's handshakes with their effects bound. Each takes what its caller knows; the ports supply the rest. */
import { randomBytes } from 'node:crypto';
import { type RailWaitBounds, railWaitBounds } from '../domain/manager/manager-numbers.ts';
import { plainCopy } from '../domain/plain-copy.ts';
import type { EvictionInput, evictionMachine, Freeze } from '../machines/manager/eviction.machine.ts';
import type { FamilyInput, familyMachine } from '../machines/manager/family.machine.ts';
import type { gateRepairMachine } from '../machines/manager/gate-repair.machine.ts';
import type { RailWaitInput, railWaitMachine } from '../machines/manager/rail-wait.machine.ts';
import type { RegistrationInput, registrationMachine } from '../machines/manager/registration.machine.ts';
import type { StoreProofInput, storeProofMachine } from '../machines/manager/store-proof.machine.ts';
import { type Invocable, invocable } from '../services/invocable.ts';
import type { SecretStore } from '../services/ports.ts';
import { bindEviction, bindFamily, type Family } from './bind-family.ts';
import { bindGateRepair, bindRegistration } from './bind-gate.ts';
import { bindRailWait, bindStoreProof } from './bind-rail.ts';
import type { EmbeddedPorts, ManagerPorts } from './ports.ts';
import { ADMIN_RAIL } from './rail-line.ts';

/** Any object that has the manager's settings, such as its ports. */
type WithNumbers = Pick<ManagerPorts, 'numbers'>;
/** The option `waitMs`: how long each request is repeated while no daemon answers. Default: 60 s. */
type Patience = { waitMs?: number | undefined };
/** The input of `waitForRail`: the operation to request from the daemon, and its arguments. */
type AskedOfRail = Patience & { op?: string; args?: unknown };
type AskedEviction = Patience & Freeze & { holders: readonly string[] };
/** The input of `register()`. `incarnation` identifies this run of the manager, and `opId` the registration. */
type AskedRegistration = Patience & Family & { incarnation: string; opId?: string };

/**
 * A manager's operations, such as `waitForRail`, as state machines to `invoke`. Each has the input and the output of
 * the exported function of the same name.
 */
export interface Handshakes {
  readonly waitForRail: Invocable<typeof railWaitMachine, AskedOfRail | undefined>;
  readonly proveStore: Invocable<typeof storeProofMachine, Patience | undefined>;
  readonly repairGate: Invocable<typeof gateRepairMachine, Patience & Family>;
  readonly register: Invocable<typeof registrationMachine, AskedRegistration>;
  readonly evictFamily: Invocable<typeof familyMachine, Patience & Freeze>;
  readonly evictHolders: Invocable<typeof evictionMachine, Patience & Freeze & { holders: readonly string[] }>;
}

/**
 * Returns a manager's operations, such as `waitForRail`, as state machines to invoke in your own XState system. Pass
 * the result of `openWorkstation`, or ports and a secret store of your own. A machine sends nothing more once its
 * invoking state is left.
 */
export function bindHandshakes({ ports, store }: { ports: EmbeddedPorts; store: SecretStore }): Handshakes {
  return {
    waitForRail: invocable(bindRailWait(ports), {
      input: (asked) => railWaitInput(ports, asked),
      askedIn: (context) => context,
    }),
    proveStore: invocable(bindStoreProof({ ...plainCopy(ports), store }), {
      input: (asked) => proofInput(ports, asked?.waitMs),
      askedIn,
    }),
    repairGate: invocable(bindGateRepair(ports), { input: (asked) => repairInput(ports, asked), askedIn }),
    register: invocable(bindRegistration(ports), { input: (asked) => registrationInput(ports, asked), askedIn }),
    evictFamily: invocable(bindFamily(ports), { input: (asked) => familyInput(ports, asked), askedIn }),
    evictHolders: invocable(bindEviction(ports), { input: (asked) => evictionInput(ports, asked), askedIn }),
  };
}

/** A handshake's context keeps what was asked for. The principal and a proof's challenge are those of the new actor. */
const askedIn = <Context extends { wait: RailWaitBounds }>(context: Context): Context & Patience => ({
  ...context,
  waitMs: context.wait.waitMs,
});

const newChallenge = (): string => randomBytes(24).toString('hex');

/**
 * Returns the daemon's control subject and the time limits for requests to it, from the manager's settings. They are
 * part of the input of machines such as `storeProofMachine`, if you run those yourself.
 */
export const railBounds = ({ numbers }: WithNumbers, waitMs = numbers.railWaitMs) => ({
  rail: ADMIN_RAIL,
  wait: railWaitBounds(numbers, waitMs),
});

/**
 * Returns the result of `railBounds`, with the added field `batch`: how many principals the daemon may be asked to
 * disconnect in one request. These values are part of the input of the machines that close connections, such as
 * `evictionMachine`.
 */
export const clearingBounds = (ports: WithNumbers, waitMs?: number) => ({
  ...railBounds(ports, waitMs),
  batch: ports.numbers.evictionBatch,
});

/** The inputs name each field, because a spread would miss the getters of a class. */
export const repairInput = (ports: WithNumbers, { endpoint, instance, waitMs }: Patience & Family) => ({
  endpoint,
  instance,
  ...clearingBounds(ports, waitMs),
});

export const familyInput = (ports: WithNumbers, asked: Patience & Freeze): FamilyInput => ({
  ...repairInput(ports, asked),
  opId: asked.opId,
  freezeToken: asked.freezeToken,
});

export const evictionInput = (ports: WithNumbers, asked: AskedEviction): EvictionInput => ({
  ...familyInput(ports, asked),
  holders: asked.holders,
});

export function railWaitInput(ports: WithNumbers, asked: AskedOfRail = {}): RailWaitInput {
  const { op = 'reloadStoreIdentity', args = { challenge: newChallenge() }, waitMs } = asked;
  const { rail, wait } = railBounds(ports, waitMs);
  return { ...wait, rail, op, args };
}

export const proofInput = (ports: WithNumbers, waitMs?: number): StoreProofInput => ({
  ...railBounds(ports, waitMs),
  challenge: newChallenge(),
});

export const registrationInput = (ports: EmbeddedPorts, asked: AskedRegistration): RegistrationInput => ({
  ...repairInput(ports, asked),
  incarnation: asked.incarnation,
  opId: asked.opId ?? randomBytes(12).toString('hex'),
  by: ports.principal,
  windowMs: ports.numbers.executorWindowMs,
});

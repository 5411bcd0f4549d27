/** Implements the effects of registration and gate repair: reads of the gate row, and compare-and-set writes to it. */
import {
  endpointGateKey,
  frozenGate,
  type Gate,
  gateSchema,
  registrationKey,
  registrationSchema,
  reopenedGate,
} from '../domain/manager/auth-rows.ts';
import { clearedKey, clearedSchema, cursorKey, cursorSchema } from '../domain/manager/eviction.ts';
import { gateRepairMachine, type Instance, type SeenFreeze } from '../machines/manager/gate-repair.machine.ts';
import { type GateFact, registrationMachine } from '../machines/manager/registration.machine.ts';
import { ask } from '../services/bind-effects.ts';
import { isTrouble, type Written } from './auth-rows.ts';
import { bindFamily, forgetCursor, keepCleared } from './bind-family.ts';
import { bindRailWait, lookForHolder } from './bind-rail.ts';
import type { ManagerPorts } from './ports.ts';

const settledBy = (gate: Gate): string => (typeof gate.settled === 'string' ? gate.settled : '');
const keyOf = ({ endpoint, instance }: Instance): string => endpointGateKey(endpoint, instance);

export function bindRegistration(ports: ManagerPorts) {
  const { rows, numbers } = ports;
  return registrationMachine.provide({
    actors: {
      family: bindFamily(ports),
      observeGate: ask(async (operation, signal) => {
        const read = await rows.read({ key: keyOf(operation), schema: gateSchema, signal });
        if (isTrouble(read)) return read;
        if (read.type === 'unreadable') return { type: 'gate.unusable', reason: 'the gate cannot be read' };
        if (read.type === 'absent') {
          return { type: 'gate.open', revision: read.revision, generation: 0, processEpoch: 0 };
        }
        const { row: gate, revision } = read;
        const at = { generation: gate.generation, processEpoch: gate.processEpoch ?? 0 };
        if (gate.state === 'retired') return { type: 'gate.unusable', reason: 'the gate is retired' };
        if (gate.state === 'frozen') {
          const { opId, kind } = gate.op;
          if (opId === operation.opId) return { type: 'gate.ours', revision, ...at };
          return { type: 'gate.frozen', kind, opId, holder: gate.principal ?? 'somebody who is not named' };
        }
        return settledBy(gate) === operation.opId
          ? { type: 'gate.settled', ...at }
          : { type: 'gate.open', revision, ...at };
      }),
      freezeGate: ask(async (of, signal) => {
        // The gate is open, so there is no current freeze, and this cursor belongs to an operation that has ended.
        const left = await rows.read({ key: cursorKey(of.endpoint, of.instance), schema: cursorSchema, signal });
        if (isTrouble(left)) return left;
        if (left.type !== 'absent') {
          const key = cursorKey(of.endpoint, of.instance);
          const removed = await rows.remove({ key, expect: left.revision, signal });
          if (removed.type === 'conflict') return { type: 'gate.raced' };
          if (removed.type !== 'removed') return removed;
        }
        const { opId, by, incarnation } = of;
        const op = { opId, kind: 'registration' as const, successor: incarnation };
        const value = frozenGate(of, { principal: by, op });
        return gateFact(await rows.write({ key: keyOf(of), value, expect: of.revision, signal }));
      }),
      commitRegistration: ask(async (of, signal) => {
        const key = registrationKey(of.endpoint, of.instance);
        const read = await rows.read({ key, schema: registrationSchema, signal });
        if (isTrouble(read)) return read;
        if (read.type === 'unreadable') return { type: 'store.refused', reason: `${key} cannot be read` };
        const before = read.type === 'found' ? read.row : undefined;
        if (before?.opId === of.opId) return { type: 'registration.committed', processEpoch: before.processEpoch };
        const processEpoch = Math.max(of.processEpoch, before?.processEpoch ?? 0) + 1;
        const { opId, incarnation } = of;
        const value = { opId, processEpoch, incarnation, committedAt: ports.clock.now().wallMs };
        const written = await rows.write({ key, value, expect: read.revision, signal });
        if (written.type === 'conflict') return { type: 'registration.raced' };
        return written.type === 'written' ? { type: 'registration.committed', processEpoch } : written;
      }),
      reopenGate: ask(async (of, signal) => {
        const value = reopenedGate({ ...of, principal: of.by }, { opId: of.opId, processEpoch: of.processEpoch });
        return gateFact(await rows.write({ key: keyOf(of), value, expect: of.revision, signal }));
      }),
      forgetCursor: ask(async (of, signal) => {
        // New holders get credentials from now on, so what a repair verified about the old ones is no longer valid.
        const key = clearedKey(of.endpoint, of.instance);
        const read = await rows.read({ key, schema: clearedSchema, signal });
        if (isTrouble(read)) return read;
        const removed = read.type === 'absent' ? undefined : await rows.remove({ key, expect: read.revision, signal });
        if (removed !== undefined && isTrouble(removed)) return removed;
        return forgetCursor(ports, of, signal);
      }),
    },
    delays: { askAgain: numbers.askAgainMs },
  });
}

export function bindGateRepair(ports: ManagerPorts) {
  const { rows, numbers } = ports;
  return gateRepairMachine.provide({
    actors: {
      family: bindFamily(ports),
      railWait: bindRailWait(ports),
      lookForHolder: lookForHolder(ports),
      lookAtGate: ask(async (of, signal) => {
        const read = await rows.read({ key: keyOf(of), schema: gateSchema, signal });
        if (isTrouble(read)) return read;
        if (read.type === 'absent') return { type: 'gate.absent' };
        if (read.type === 'unreadable') return { type: 'gate.unreadable' };
        const { row: gate, revision } = read;
        if (gate.state === 'open') return { type: 'gate.open', settled: settledBy(gate) };
        const { opId, kind } = gate.op;
        if (gate.state === 'retired') return { type: 'gate.otherwise', kind: 'retired' };
        if (kind !== 'registration') return { type: 'gate.otherwise', kind: `frozen by a ${kind}` };
        return { type: 'freeze.seen', revision, opId, holder: gate.principal ?? '' };
      }),
      lookAtRegistration: ask(async (of, signal) => {
        const key = registrationKey(of.endpoint, of.instance);
        const read = await rows.read({ key, schema: registrationSchema, signal });
        if (isTrouble(read)) return read;
        if (read.type === 'unreadable') return { type: 'store.refused', reason: `${key} cannot be read` };
        return { type: 'registration.seen', landed: read.type === 'found' && read.row.opId === of.opId };
      }),
      openGate: ask(async (of, signal) => {
        const read = await rows.read({ key: keyOf(of), schema: gateSchema, signal });
        if (isTrouble(read)) return read;
        if (read.type !== 'found' || read.revision !== of.revision || read.row.op?.opId !== of.opId) {
          return { type: 'gate.raced' };
        }
        const trouble = await keepCleared(ports, of, signal);
        if (trouble !== undefined) return trouble;
        const epoch = of.landed ? await committedEpoch(ports, of, signal) : undefined;
        if (epoch !== undefined && typeof epoch !== 'number') return epoch;
        const value = reopenedGate(read.row, { opId: of.opId, processEpoch: epoch });
        return gateFact(await rows.write({ key: keyOf(of), value, expect: of.revision, signal }));
      }),
      forgetCursor: ask((of, signal) => forgetCursor(ports, of, signal)),
    },
    delays: { askAgain: numbers.askAgainMs },
  });
}

async function committedEpoch({ rows }: ManagerPorts, of: SeenFreeze, signal: AbortSignal) {
  const key = registrationKey(of.endpoint, of.instance);
  const read = await rows.read({ key, schema: registrationSchema, signal });
  if (read.type === 'found') return read.row.processEpoch;
  if (isTrouble(read)) return read;
  return { type: 'store.refused', reason: `${key} cannot be read` } as const;
}

const gateFact = (written: Written): GateFact => {
  if (written.type === 'written') return { type: 'gate.written', revision: written.revision };
  return written.type === 'conflict' ? { type: 'gate.raced' } : written;
};

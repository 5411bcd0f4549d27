import { z } from 'zod';
import { principalSchema, uidSchema } from '../names.ts';

/** Rows of the auth bucket: lifecycles, their gates, and the credentials that were issued. */

/** Row of a uid that was assigned. It is never deleted, so the uid is never used again. */
export const uidKey = (uid: string): string => `uid.${uid}`;
export const headKey = (principal: string): string => `lifecycle.${principal}`;
export const gateKey = (uid: string): string => `gate.${uid}`;
export const endpointGateKey = (endpoint: string, instance: string): string => `epgate.${endpoint}.${instance}`;
export const endpointLedgerKey = (endpoint: string, instance: string, credentialId: string): string =>
  `epcred.${endpoint}.${instance}.${credentialId}`;
/** The last committed registration of an endpoint's instance. Added by plane3. */
export const registrationKey = (endpoint: string, instance: string): string => `epreg.${endpoint}.${instance}`;
export const ledgerKey = (uid: string, credentialId: string): string => `cred.${uid}.${credentialId}`;

export const uidRowSchema = z.looseObject({ principal: z.string() });

const headFields = {
  owner: z.string(),
  actor: z.string(),
  lifecycleUid: uidSchema,
  managerInstance: z.string(),
  processEpoch: z.int().min(0),
};
/** The current lifecycle of a principal. After it is retired, a new one with a new uid may follow. */
export const headSchema = z.discriminatedUnion('state', [
  z.looseObject({ ...headFields, state: z.literal('active') }),
  z.looseObject({ ...headFields, state: z.literal('retiring'), op: z.looseObject({ opId: z.string() }) }),
  z.looseObject({ ...headFields, state: z.literal('retired') }),
]);
export type LifecycleHead = z.infer<typeof headSchema>;

const gateOperationSchema = z.looseObject({
  opId: z.string(),
  kind: z.enum(['activation', 'takeover', 'registration', 'retirement']),
  successor: z.string().optional(),
});
const gateFields = {
  generation: z.int().min(0),
  processEpoch: z.int().min(0).optional(),
  principal: principalSchema.optional(),
};
/** `op` is set if and only if the gate is not open. */
export const gateSchema = z.discriminatedUnion('state', [
  z.looseObject({ ...gateFields, state: z.literal('open'), op: z.undefined().optional() }),
  z.looseObject({ ...gateFields, state: z.literal('frozen'), op: gateOperationSchema }),
  z.looseObject({ ...gateFields, state: z.literal('retired'), op: gateOperationSchema }),
]);
export type Gate = z.infer<typeof gateSchema>;

/** An issued credential; written before the credential is handed out. `exp`: seconds since the epoch, or null. */
export const ledgerSchema = z.looseObject({
  credentialId: z.string(),
  holderPrincipal: principalSchema,
  lifecycleUid: uidSchema,
  state: z.enum(['active', 'revoked']),
  exp: z.number().nullable(),
  /** The keys that signed the credentials with this id, the latest first. */
  sourceChain: z.array(z.string()),
  /** When the latest of them was issued, and for an agent what it may post to. Added by plane3; older rows lack them. */
  iat: z.number().optional(),
  post: z.array(z.string()).optional(),
});
export type LedgerRow = z.infer<typeof ledgerSchema>;

export const registrationSchema = z.looseObject({
  /** Operation that committed it. If the answer to the write was lost, this shows that it was stored. */
  opId: z.string().min(1),
  processEpoch: z.int().min(1),
  incarnation: z.string().min(1),
  committedAt: z.number(),
});

/** Freezes a gate for an operation and keeps its coordinates. `principal`: who executes the operation. */
export const frozenGate = (
  gate: Pick<Gate, 'generation' | 'processEpoch'>,
  by: { principal: string; op: z.infer<typeof gateOperationSchema> },
): Gate => ({ ...coordinatesOf(gate), state: 'frozen', principal: by.principal, op: by.op });

/** Reopens a gate with the next generation. `settled` names the operation that ended, in case the answer is lost. */
export const reopenedGate = (
  gate: Pick<Gate, 'generation' | 'processEpoch' | 'principal'>,
  by: { opId: string; processEpoch?: number | undefined },
): Gate => {
  const processEpoch = by.processEpoch ?? gate.processEpoch;
  return {
    state: 'open',
    generation: gate.generation + 1,
    ...(processEpoch === undefined ? {} : { processEpoch }),
    ...(gate.principal === undefined ? {} : { principal: gate.principal }),
    settled: by.opId,
  };
};

const coordinatesOf = ({ generation, processEpoch }: Pick<Gate, 'generation' | 'processEpoch'>) => ({
  generation,
  ...(processEpoch === undefined ? {} : { processEpoch }),
});

/**
 * Checks from outside whether a daemon serves the space: the lease row must say that it is ready, and the holder of the
 * lease must answer a liveness request with `bound`.
 */
import type { NatsConnection } from '@nats-io/nats-core';
import { inboxPrefix } from '../../../domain/auth/permissions.ts';
import { MANAGER_TTL_MS } from '../../../domain/wire/layout.ts';
import { GatedBroker } from '../connection/gated-broker.ts';
import { natsLeaseRows } from '../rows/lease-rows.ts';
import { askLiveness, type LivenessAnswer } from './liveness.ts';

export interface Plane {
  /** `unknown`: the broker did not answer the request for the row. */
  readonly lease:
    | {
        readonly kind: 'held';
        readonly holder: string;
        readonly incarnation: string;
        readonly ready: boolean;
        readonly ageMs: number;
        /** How long its bucket keeps it after a renewal; absent if that is unknown. */
        readonly ttlMs?: number;
        /** Of the holder's package; absent up to 0.7.0. */
        readonly version?: string;
        /** It is dated in the broker's future, so it does not expire in time. */
        readonly isPostdated?: true;
      }
    | { readonly kind: 'absent' }
    | { readonly kind: 'unreadable'; readonly ageMs: number; readonly ttlMs?: number }
    | { readonly kind: 'unknown'; readonly why: string };
  /** The answer of the daemon that holds the lease; absent if it did not answer. */
  readonly responder?: LivenessAnswer['responder'];
  /** Why that daemon does not serve or cannot open the posts, if it knows. */
  readonly why?: LivenessAnswer['why'];
  readonly answers: readonly LivenessAnswer[];
}

export const servesAs = ({ lease, responder }: Plane, incarnation?: string): boolean =>
  lease.kind === 'held' &&
  lease.ready &&
  responder === 'bound' &&
  (incarnation === undefined || lease.incarnation === incarnation);

interface LeaseAsked {
  readonly connection: NatsConnection;
  /** Public key of the connection's credential. */
  readonly publicKey: string;
  readonly space: string;
  readonly timeoutMs: number;
}

/** Reads a lease row. */
export async function probeLease(asked: LeaseAsked & { whose: 'delivery' | 'manager' }): Promise<Plane['lease']> {
  const { connection, publicKey, space, timeoutMs, whose } = asked;
  const gate = () => undefined;
  const broker = new GatedBroker({ connection, inboxPrefix: inboxPrefix(publicKey), gate, timeoutMs });
  const rows = natsLeaseRows({ broker, space, whose });
  const read = await rows.read();
  const ageOf = async ({
    storedAt,
  }: {
    storedAt: number;
  }): Promise<{ ageMs: number; ttlMs?: number; isPostdated?: true }> => {
    const bucket = await rows.bucket();
    // During an election, only the row is answered.
    if (bucket.kind === 'silent') return { ageMs: Math.max(0, Date.now() - storedAt) };
    const ttl = bucket.maxAgeMs > 0 && { ttlMs: bucket.maxAgeMs };
    return {
      ageMs: Math.max(0, bucket.nowMs - storedAt),
      ...ttl,
      ...(storedAt > bucket.nowMs && { isPostdated: true }),
    };
  };
  switch (read.kind) {
    case 'absent':
      return { kind: 'absent' };
    case 'unreadable':
      return { kind: 'unreadable', ...(await ageOf(read)) };
    case 'silent':
      return { kind: 'unknown', why: read.why };
    case 'denied':
      return { kind: 'unknown', why: `${read.operation} on ${read.subject} was denied` };
    case 'row': {
      const { holder, incarnation, ready, version } = read.row;
      return { kind: 'held', holder, incarnation, ready, ...(version && { version }), ...(await ageOf(read)) };
    }
  }
}

export async function probePlane(asked: LeaseAsked & { principal: string }): Promise<Plane> {
  const { connection, space, principal, timeoutMs } = asked;
  const lease = await probeLease({ ...asked, whose: 'delivery' });
  if (lease.kind !== 'held') return { lease, answers: [] };
  const { incarnation } = lease;
  const answers = await askLiveness({ connection, space, principal, instance: incarnation, timeoutMs });
  const own = answers.find((answer) => answer.instance === incarnation);
  return {
    lease,
    answers,
    ...(own === undefined ? {} : { responder: own.responder, why: own.why }),
  };
}

/** The manager whose lease row says that it is ready. Undefined if there is none, or if that is unknown. */
export async function probeManager(asked: LeaseAsked): Promise<{ incarnation: string } | undefined> {
  const lease = await probeLease({ ...asked, whose: 'manager' });
  // A store that refuses writes also keeps an expired row, so the age is checked here.
  return lease.kind === 'held' && lease.ready && lease.ageMs <= MANAGER_TTL_MS
    ? { incarnation: lease.incarnation }
    : undefined;
}

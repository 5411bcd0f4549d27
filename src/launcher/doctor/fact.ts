/** The result of one check of a mesh: it passed, failed, or could not be made. */
import type { NatsConnection } from '@nats-io/nats-core';
import type { Numbers } from '../../domain/daemon/numbers.ts';
import type { DataOf } from '../../domain/wire/rail.ts';

export interface Fact {
  readonly name: string;
  readonly value: unknown;
  /** Milliseconds since the epoch. */
  readonly askedAt: number;
  /** Null if the check could not be made. */
  readonly ok: boolean | null;
  /** For people: what this means, or what is wrong. */
  readonly words: string;
  /** What the daemon told of each member on the way, for `cotal status`. Like `words`, it is not in the JSON. */
  readonly members?: DataOf<'owed'>['members'];
}

export interface FactOptions {
  readonly root: string;
  readonly space: string;
  readonly numbers: Numbers;
}

export const fact = (name: string, ok: boolean | null, value: unknown, words: string): Fact => ({
  name,
  value,
  askedAt: Date.now(),
  ok,
  words,
});

/** The host name of another container in which the mesh runs, according to these checks. */
export const hostIn = (facts: readonly Fact[]): string | undefined =>
  (facts.find(({ name }) => name === 'broker.process')?.value as { host?: string } | null | undefined)?.host;

/** An open connection. `publicKey` is that of its credential; undefined in open mode. */
export type Opened = { connection: NatsConnection; publicKey: string | undefined };

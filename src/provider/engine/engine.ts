/**
 * The engine implements the provider plane's rules (docs/reference/provider-protocol.md) on a storage port, without
 * any transport. Its operations return tagged outcomes or rows, and reject only if the storage fails.
 */
import type { ProviderLimits } from '../../domain/provider/limits.ts';
import type { Storage } from '../storage/port.ts';

export interface Engine {
  readonly storage: Storage;
  readonly limits: ProviderLimits;
  /** Milliseconds. */
  now(): number;
  /** Returns a new random id with the given prefix. */
  newId(prefix: string): string;
}

/** The current time in unix seconds, as the database stores it. */
export const seconds = (engine: Pick<Engine, 'now'>): number => Math.floor(engine.now() / 1000);

/** Identifies a provider of a node. */
export interface ProviderAt {
  readonly workspace: string;
  readonly node: string;
  readonly provider: string;
}

export const randomHex = (digits: number): string => crypto.getRandomValues(new Uint8Array(digits / 2)).toHex();

export const randomId = (prefix: string): string => `${prefix}_${randomHex(24)}`;

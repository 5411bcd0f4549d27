/** The checksum in the files of nats-server: HighwayHash with 64 bits, keyed with the SHA-256 of a name. */
import { createHash } from 'node:crypto';

export const CHECKSUM_BYTES = 8;

export type Checksum = (bytes: Uint8Array) => Uint8Array;

/** The library is loaded here, so that no other command pays for it. Its WebAssembly build runs on every system. */
export async function checksumFor(name: string): Promise<Checksum> {
  const { WasmHighwayHash } = await import('highwayhasher');
  const hasher = await WasmHighwayHash.loadModule();
  const key = createHash('sha256').update(name).digest();
  return (bytes) => hasher.hash64(key, bytes);
}

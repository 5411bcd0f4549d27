/** Damage to a stream's files, as a failing disk leaves it. */
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { expect } from 'vitest';
import type { Mesh } from '../mesh.ts';

/** Flips a bit behind the last occurrence of each text in the stream's files, while the broker is down. A second call mends it. */
export async function flipBits(mesh: Mesh, stream: string, texts: readonly string[]): Promise<void> {
  await mesh.stopBroker();
  const files = globSync(`${mesh.root}/.cotal/broker/store/jetstream/*/streams/${stream}/msgs/*.blk`);
  for (const text of texts) {
    const file = files.find((each) => readFileSync(each).includes(text));
    expect(file, text).toBeDefined();
    const bytes = readFileSync(file);
    const at = bytes.lastIndexOf(text) + text.length;
    bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
    writeFileSync(file, bytes);
  }
  await mesh.startBroker();
}

/** How much of its disk the broker is about to give back. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { namesIn } from '../local/workspace/files.ts';
import { brokerFolder } from '../local/workspace/workspace.ts';

/**
 * At its next sync, nats-server rewrites each file of a stream that is more than half removed, except the last one. So it
 * frees at least what the others have above twice the stream's bytes.
 */
export function removedBytes(root: string, stream: string, bytes: number): number {
  const accounts = join(brokerFolder(root), 'store', 'jetstream');
  const sizes = namesIn(accounts).flatMap((account) => {
    const folder = join(accounts, account, 'streams', stream, 'msgs');
    const blocks = namesIn(folder).filter((name) => /^\d+\.blk$/.test(name));
    blocks.sort((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10)).pop();
    return blocks.map((name) => statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0);
  });
  return Math.max(0, sizes.reduce((sum, size) => sum + size, 0) - 2 * bytes);
}

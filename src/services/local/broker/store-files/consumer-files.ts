/**
 * Finds consumers whose state, the file `o.dat`, is destroyed, as by the zeros that a power cut can leave. nats-server loads
 * no such consumer, and refuses to create it again while its folder exists.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { namesIn } from '../../workspace/files.ts';
import { readFileSync } from '../../workspace/workspace-fs.ts';

/** The first byte of every state. */
const MAGIC = 22;

/** The folder of a stream's consumers, within that of the stream. */
export const CONSUMERS = 'obs';

/** The names of a stream's damaged consumers. An empty file is that of a consumer that has delivered nothing yet. */
export function damagedConsumers(streamFolder: string): string[] {
  return namesIn(join(streamFolder, CONSUMERS)).filter((name) => {
    const path = join(streamFolder, CONSUMERS, name, 'o.dat');
    const first = existsSync(path) ? readFileSync(path).at(0) : undefined;
    return first !== undefined && first !== MAGIC;
  });
}

/** The version of this package. */
import { readFileSync } from 'node:fs';
import { z } from 'zod';

const packageSchema = z.object({ name: z.literal('plane3'), version: z.string() });

/** Read when the code is loaded, because an upgrade replaces the file under a running process. */
const VERSION = readVersion();

export const version = (): string => VERSION;

function readVersion(): string {
  try {
    const text = readFileSync(new URL('../../../../package.json', import.meta.url), 'utf8');
    return packageSchema.parse(JSON.parse(text)).version;
  } catch {
    // A program may have bundled the library without that file.
    return 'unknown';
  }
}

/**
 * Tells a worker which child's lack of output has ended a command. A script has no error to throw, so each `cotal ask` of its
 * run notes its start and its failure in a temporary file. In doubt no child is named, since a retry would run it again.
 */
import { randomUUID } from 'node:crypto';
import { appendFileSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { z } from 'zod';
import { type SilentChild, silentChildSchema } from '../../domain/wire/parked.ts';

const lineSchema = z.object({ ask: z.string(), isFailure: z.boolean(), child: silentChildSchema.optional() });

/** The file is made by the run's first `cotal ask`. */
export const newAskLog = (): string => join(tmpdir(), `cotal-asks-${randomUUID()}`);

/** Notes that a question begins, if this process is in a run. The function that it returns notes its failure. */
export function noteAsk({ COTAL_ASK_LOG: path }: NodeJS.ProcessEnv): (child: SilentChild | undefined) => void {
  const ask = randomUUID();
  const append = (line: z.infer<typeof lineSchema>): void => {
    try {
      if (path) appendFileSync(path, `${JSON.stringify(line)}\n`, { mode: 0o600 });
    } catch {
      // A question needs no temporary folder.
    }
  };
  append({ ask, isFailure: false });
  return (child) => append({ ask, isFailure: true, child });
}

/** Removes the file. Returns the child that had no output, if no question began after that, and none failed beside it. */
export function takeSilentChild(path: string): SilentChild | undefined {
  try {
    const text = readFileSync(path, 'utf8').trim();
    rmSync(path);
    const lines = text.split('\n').map((line) => lineSchema.parse(JSON.parse(line)));
    const last = lines.pop();
    const beside = lines.slice(lines.findIndex(({ ask }) => ask === last?.ask));
    return beside.some(({ isFailure }) => isFailure) ? undefined : last?.child;
  } catch {
    return undefined;
  }
}

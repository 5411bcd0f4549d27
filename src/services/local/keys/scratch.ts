import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { STOP_SIGNALS } from '../processes/signals.ts';

/** Runs `work` with a temporary folder that only this user can open. It may hold keys, so a signal removes it too. */
export async function withScratch<T>(work: (folder: string) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), 'cotal-'));
  const remove = (): void => {
    for (const signal of STOP_SIGNALS) process.off(signal, interrupted);
    rmSync(folder, { recursive: true, force: true });
  };
  const interrupted = (signal: NodeJS.Signals): void => {
    remove();
    if (process.listenerCount(signal) === 0) process.kill(process.pid, signal);
  };
  for (const signal of STOP_SIGNALS) process.on(signal, interrupted);
  try {
    return await work(folder);
  } finally {
    remove();
  }
}

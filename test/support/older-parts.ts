/** Makes parts of the store of `damaged-workspace.ts` older than the rest. */
import { cpSync, globSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { BOBS, CAROLS, EARLIER_POSTS, up, ws } from './damaged-workspace.ts';

/** The sequence of the last post in a fresh copy of that workspace. */
export const LAST_POST = EARLIER_POSTS + BOBS.length + CAROLS.length;
export const WRITER = 'CHAT_main/obs/fanout';
export const RESUMED = 'the store has lost consumer fanout on CHAT_main';
export const REPLAYED = 'will fan out the history again';

export const pathOf = (part: string): string => globSync(ws.file(`broker/store/jetstream/*/streams/${part}`))[0];

/** Copies a folder of the store, and returns a function that puts this copy back. */
export function keep(part: string): () => void {
  const [path, copy] = [pathOf(part), join(ws.folder, crypto.randomUUID())];
  cpSync(path, copy, { recursive: true });
  return () => {
    rmSync(path, { recursive: true });
    cpSync(copy, path, { recursive: true });
  };
}

export const emptyWriter = (): void => writeFileSync(pathOf(`${WRITER}/o.dat`), '');

/** Starts the broker, so that agents can post before any `up` has looked at their space. */
export const startBroker = (env = undefined) => up('--space other --no-delivery --no-manager', env);

/**
 * What each provider link of a workspace notes of its state for `cotal doctor`: a file in `links/` of the space's folder.
 * A running link also holds a kernel lock beside its note, because its pid means nothing in another container.
 */
import { closeSync } from 'node:fs';
import { z } from 'zod';
import { isSame } from '../../../domain/launcher/process-record.ts';
import { type KernelLock, lockState, takeLock } from '../processes/kernel-lock.ts';
import { inspectProcess, startOf } from '../processes/processes.ts';
import { namesIn, readJsonFile, SECRET_FILE, SECRET_FOLDER, writeAtomic } from './files.ts';
import { spaceFile } from './workspace.ts';
import { rmSync } from './workspace-fs.ts';

type Workspace = { readonly root: string; readonly space: string };

const stateSchema = z.object({
  node: z.string(),
  provider: z.string(),
  connected: z.boolean(),
  /** The last failure. */
  why: z.string().optional(),
  refused: z.array(z.object({ agent: z.string(), code: z.string() })).readonly(),
  /** Agents with a delivery to acknowledge, and since when their cursor has not moved. */
  waiting: z.array(z.object({ agent: z.string(), since: z.number() })).readonly(),
});
const noteSchema = stateSchema.extend({ version: z.literal(1), pid: z.int(), start: z.string() });
export type NotedState = z.infer<typeof stateSchema>;
export type LinkNote = NotedState & { readonly path: string; readonly isRunning: boolean };

const lockOf = (path: string): string => `${path}.lock`;

function removeNote(path: string): void {
  for (const file of [path, lockOf(path)]) rmSync(file, { force: true });
}

/** @throws Plane3Error `file.unreadable` */
export const linkNotes = (workspace: Workspace): LinkNote[] =>
  namesIn(spaceFile(workspace, 'links'))
    .filter((name) => name.endsWith('.json'))
    .flatMap((name) => {
      const path = spaceFile(workspace, `links/${name}`);
      const note = readJsonFile(path, noteSchema);
      if (note === undefined) return [];
      const isRunning = isSame(note, inspectProcess(note.pid)) || lockState(lockOf(path)).kind === 'held';
      return { ...note, path, isRunning };
    });

/** The note of this process. It takes the place of those that dead links of the same node and provider have left. */
export function ownLinkNote(workspace: Workspace): { write(state: NotedState): void; remove(): void } {
  const { pid } = process;
  const path = spaceFile(workspace, `links/${pid}-${Date.now()}.json`);
  let written: string | undefined;
  let lock: KernelLock | undefined;
  return {
    write(state) {
      const text = JSON.stringify({ version: 1, pid, start: startOf(pid), ...state });
      if (text === written) return;
      writeAtomic(path, text, SECRET_FILE, SECRET_FOLDER);
      lock ??= takeLock(lockOf(path));
      const earlier = written === undefined ? linkNotes(workspace) : [];
      written = text;
      for (const { node, provider, isRunning, path: theirs } of earlier) {
        if (!isRunning && node === state.node && provider === state.provider) removeNote(theirs);
      }
    },
    remove() {
      removeNote(path);
      if (lock?.kind === 'taken') closeSync(lock.descriptor);
      lock = undefined;
    },
  };
}

/**
 * Notes of the agents that this workspace has begun to add: `adding/<principal>.<uid>.json` in the folder of the space.
 * Without its note, an agent whose add was interrupted could not be told from one whose file is in another workspace.
 * A note is no lock, which would cost each add a fork: two processes that finish one add each get a valid credential.
 */
import { hostname } from 'node:os';
import { z } from 'zod';
import { isSame } from '../../../domain/launcher/process-record.ts';
import { principalSchema, uidSchema } from '../../../domain/names.ts';
import { inspectProcess, startOf } from '../processes/processes.ts';
import { namesIn, readJsonFile, SECRET_FILE, SECRET_FOLDER, writeAtomic } from '../workspace/files.ts';
import { spaceFile } from '../workspace/workspace.ts';
import { rmSync } from '../workspace/workspace-fs.ts';
import { agentFile } from './agent-files.ts';
import { agentCredsPath } from './mint.ts';

type Workspace = { readonly root: string; readonly space: string };

const addSchema = z.object({
  principal: principalSchema,
  lifecycleUid: uidSchema,
  grant: z.object({ read: z.array(z.string()).readonly(), post: z.array(z.string()).readonly(), direct: z.boolean() }),
});
const noteSchema = addSchema.extend({
  version: z.literal(1),
  /** Absent once that process has given up. */
  by: z.object({ host: z.string(), pid: z.int(), start: z.string(), since: z.number() }).optional(),
});
export type BegunAdd = z.infer<typeof addSchema>;
type Note = z.infer<typeof noteSchema>;

/** A process in another container cannot be seen. Its add counts as running for this long. */
const ELSEWHERE_MS = 5_000;

/** The uids that this process is adding. On a full disk, a note cannot be marked as given up. */
const runningHere = new Set<string>();

function isRunning({ lifecycleUid, by }: Note): boolean {
  if (by === undefined) return false;
  if (by.host !== hostname()) return Math.abs(Date.now() - by.since) < ELSEWHERE_MS;
  return by.pid === process.pid ? runningHere.has(lifecycleUid) : isSame(by, inspectProcess(by.pid));
}

export class AddNotes {
  readonly #workspace: Workspace;

  constructor(workspace: Workspace) {
    this.#workspace = workspace;
  }

  /** The adds that nobody works on any more, of one agent or of all. */
  abandoned(principal?: string): BegunAdd[] {
    return namesIn(spaceFile(this.#workspace, 'adding'))
      .filter((name) => name.endsWith('.json') && (principal === undefined || name.startsWith(`${principal}.`)))
      .flatMap((name) => readJsonFile(spaceFile(this.#workspace, `adding/${name}`), noteSchema) ?? [])
      .filter((note) => !isRunning(note));
  }

  /** Whether the add got as far as its last step. */
  hasFile({ principal, lifecycleUid }: BegunAdd): boolean {
    return agentFile(agentCredsPath(this.#workspace, principal))?.member.uid === lifecycleUid;
  }

  begin(add: BegunAdd): void {
    const { pid } = process;
    this.#write(add, { host: hostname(), pid, start: startOf(pid), since: Date.now() });
    runningHere.add(add.lifecycleUid);
  }

  /** Begins an abandoned add again. Undefined if somebody else has done that since it was found. */
  takeOver(add: BegunAdd): BegunAdd | undefined {
    if (!this.abandoned(add.principal).some(({ lifecycleUid }) => lifecycleUid === add.lifecycleUid)) return undefined;
    this.begin(add);
    return add;
  }

  /** Does nothing unless this process has begun the add. */
  giveUp(add: BegunAdd): void {
    try {
      if (runningHere.delete(add.lifecycleUid)) this.#write(add, undefined);
    } catch {
      // The caller reports why the add has failed.
    }
  }

  remove(add: BegunAdd): void {
    runningHere.delete(add.lifecycleUid);
    rmSync(this.#pathOf(add), { force: true });
  }

  #write(add: BegunAdd, by: Note['by']): void {
    writeAtomic(this.#pathOf(add), JSON.stringify({ version: 1, ...add, by }), SECRET_FILE, SECRET_FOLDER);
  }

  #pathOf({ principal, lifecycleUid }: BegunAdd): string {
    return spaceFile(this.#workspace, `adding/${principal}.${lifecycleUid}.json`);
  }
}

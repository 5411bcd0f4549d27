/** Notes of changes to credentials that were begun in this workspace and are not complete, for `cotal doctor`. */
import { z } from 'zod';
import { readIdentity } from '../../../domain/client/agent-identity.ts';
import type { Credential } from '../../credential.ts';
import { withFileLock } from '../processes/file-lock.ts';
import { holderNow } from '../processes/reservation.ts';
import { namesIn, readJsonFile, SECRET_FILE, SECRET_FOLDER, writeAtomic } from '../workspace/files.ts';
import { spaceFile } from '../workspace/workspace.ts';
import { rmSync } from '../workspace/workspace-fs.ts';
import type { SpaceKeys } from './space-keys.ts';

type Workspace = { readonly root: string; readonly space: string };

const keep = (path: string, note: object): void =>
  writeAtomic(path, JSON.stringify({ version: 1, ...note }), SECRET_FILE, SECRET_FOLDER);

const rotationSchema = z.object({
  version: z.literal(1),
  lifecycleUid: z.string(),
  /** Its `--post`. */
  post: z.array(z.string()).readonly().optional(),
  /** The new key. Once the agent's file has it, all others in the ledger are revoked. */
  issued: z.string(),
});
export type Rotation = Omit<z.infer<typeof rotationSchema>, 'version'>;

/**
 * The note of an agent's rotation. Without it, a locked-out agent could not be told from one that a later copy of the
 * workspace has rotated, and that another rotation would cut off.
 */
export class RotationNote {
  readonly #path: string;

  constructor(workspace: Workspace, principal: string) {
    this.#path = spaceFile(workspace, `rotating/${principal}.json`);
  }

  read(): Rotation | undefined {
    return readJsonFile(this.#path, rotationSchema);
  }
  /** False also if the note is of an earlier agent of that name. */
  isAbout({ claims }: Credential): boolean {
    const note = this.read();
    return note !== undefined && note.lifecycleUid === readIdentity(claims)?.member.uid;
  }
  write(rotation: Rotation): void {
    keep(this.#path, rotation);
  }
  remove(): void {
    rmSync(this.#path, { force: true });
  }
  /** Runs `work` while no other rotation of the agent, and no addition to its grant, runs in this workspace. */
  alone<T>(work: () => Promise<T>): Promise<T> {
    return withFileLock({ path: this.#path, work });
  }
  get isRunning(): boolean {
    return holderNow(`${this.#path}.lock`) !== undefined;
  }
}

/** The principals whose rotation has ended half-way. */
export const interruptedRotations = (workspace: Workspace): string[] =>
  namesIn(spaceFile(workspace, 'rotating'))
    .flatMap((name) => /^(.+)\.json$/.exec(name)?.[1] ?? [])
    .filter((principal) => !new RotationNote(workspace, principal).isRunning)
    .sort();

const resigningSchema = z.object({ version: z.literal(1), keys: z.array(z.int()), since: z.iso.datetime() });
export const RESIGNING = 'resigning.json';

/** The signing keys that `agent resign` has replaced and not dropped yet; undefined if there are none. */
export function resigning(
  root: string,
  { space, signingKeys }: SpaceKeys,
): { keys: number[]; since: string } | undefined {
  const note = readJsonFile(spaceFile({ root, space }, RESIGNING), resigningSchema);
  const keys = note?.keys.filter((number) => signingKeys.includes(number)) ?? [];
  return note === undefined || keys.length === 0 ? undefined : { keys, since: note.since };
}

/** Notes that all keys but the newest are to be dropped. */
export function noteResigning(root: string, keys: SpaceKeys): void {
  const since = resigning(root, keys)?.since ?? new Date().toISOString();
  keep(spaceFile({ root, space: keys.space }, RESIGNING), { keys: keys.signingKeys.slice(0, -1), since });
}

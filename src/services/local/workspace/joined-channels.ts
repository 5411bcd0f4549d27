/** Remembers which channels an agent joined with the command line. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { channelSchema, type Member, memberKey } from '../../../domain/names.ts';
import { cotalHome } from '../broker/nats-binary.ts';
import { agentCredsPath } from '../keys/mint.ts';
import { withFileLock } from '../processes/file-lock.ts';
import { isDenied, readJsonFile, SECRET_FILE, SECRET_FOLDER, writeAtomic } from './files.ts';

/** `joinedAt`: by this machine's wall clock, in milliseconds. `generation`: of the membership, if the join was durable. */
const joinSchema = z.object({ joinedAt: z.number(), generation: z.int().min(1).optional() });
export type Join = z.infer<typeof joinSchema>;

const joinedSchema = z.object({
  version: z.literal(1),
  channels: z.record(channelSchema, joinSchema),
});

/** What stands for the workspace of an agent that runs from an exported file. */
export const exportedRoot = (): string => join(cotalHome(), 'exported');

/**
 * The channels that an agent joined from this workspace. The daemon does not know about the joins of live channels, nor
 * about those that failed for lack of a daemon. `inbox --follow` subscribes to both kinds. The next `inbox` that finds a
 * daemon makes the failed ones durable.
 *
 *   <root>/.cotal/space.<key>/agents/<owner>.<actor>.<uid>.channels.json
 *
 * Each lifecycle has its own file: an agent that is added again has joined nothing yet. Commands may run at the same
 * time, so the file is changed only under its lock.
 *
 * An exported file is all that its machine needs. Without a usable home, its agent has only what the daemon knows.
 */
export class JoinedChannels {
  readonly #path: string;
  readonly #isOptional: boolean;

  constructor(workspace: { root: string; space: string }, member: Member) {
    this.#path = agentCredsPath(workspace, memberKey(member)).replace(/creds$/, 'channels.json');
    this.#isOptional = workspace.root === exportedRoot();
  }

  get exists(): boolean {
    return existsSync(this.#path);
  }

  read(): Map<string, Join> {
    try {
      return new Map(Object.entries(readJsonFile(this.#path, joinedSchema)?.channels ?? {}));
    } catch (error) {
      if (this.isHomeless(error)) return new Map();
      throw error;
    }
  }

  /** Whether an error of this file only says that the agent of an exported file has no usable home. */
  isHomeless(error: unknown): boolean {
    const { code = '' } = error as NodeJS.ErrnoException;
    return this.#isOptional && (isDenied(error) || ['ENOENT', 'ENOTDIR'].includes(code));
  }

  /** @throws Plane3Error `file.locked` if another process keeps the file locked. */
  add(
    channel: string,
    { joinedAt = Date.now(), generation }: { joinedAt?: number; generation?: number | undefined } = {},
  ): Promise<void> {
    return this.#change((channels) => {
      channels.set(channel, { joinedAt, generation });
      return true;
    });
  }

  /**
   * @param joinedAt Remove the channel only if it was joined at this time, and not again since.
   * @throws Plane3Error `file.locked` if another process keeps the file locked.
   */
  remove(channel: string, joinedAt?: number): Promise<void> {
    return this.#change(
      (channels) =>
        (joinedAt === undefined || channels.get(channel)?.joinedAt === joinedAt) && channels.delete(channel),
    ).catch((error: unknown) => {
      if (!this.isHomeless(error)) throw error;
    });
  }

  /** Reads, changes and writes the file under its lock, so that no concurrent change is lost. */
  #change(change: (channels: Map<string, Join>) => boolean): Promise<void> {
    return withFileLock({
      path: this.#path,
      work: async () => {
        const channels = this.read();
        if (change(channels)) this.#write(channels);
      },
    });
  }

  #write(channels: Map<string, Join>): void {
    const rows = Object.fromEntries(channels);
    writeAtomic(this.#path, `${JSON.stringify({ version: 1, channels: rows })}\n`, SECRET_FILE, SECRET_FOLDER);
  }
}

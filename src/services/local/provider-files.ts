/**
 * Files of a provider link:
 *
 *   <COTAL_HOME>/hosted-tokens.json                  tokens by address and node (0600)
 *   <root>/.cotal/space.<key>/provider/<hash>.json   which entries the bridge stored for a hosted agent; the hash is
 *                                                    that of the agent's origin, node and id
 */
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { z } from 'zod';
import { spaceKey } from '../../domain/names.ts';
import { withFileLock } from './file-lock.ts';
import { readJsonFile, SECRET_FILE, SECRET_FOLDER, writeAtomic } from './files.ts';
import { cotalHome } from './nats-binary.ts';
import { cotalFolder } from './workspace.ts';

const tokensSchema = z.object({ version: z.literal(1), tokens: z.record(z.string(), z.string()) });

/** Tokens by origin and node id, so that a token is never sent to another address. */
export function hostedTokens() {
  const path = join(cotalHome(), 'hosted-tokens.json');
  const read = () => readJsonFile(path, tokensSchema)?.tokens ?? {};
  const keyOf = ({ origin, nodeId }: { origin: string; nodeId: string }) => JSON.stringify([origin, nodeId]);
  return {
    read: (of: { origin: string; nodeId: string }): string | undefined => read()[keyOf(of)],
    /**
     * Stores the token if `before` is what is stored, and returns what is stored then.
     * @throws Plane3Error `file.locked` if another process keeps the file locked; `file.unwritable`.
     */
    write(of: { origin: string; nodeId: string; token: string; before?: string | undefined }): Promise<string> {
      return withFileLock({
        path,
        work: async () => {
          const tokens = read();
          const stored = tokens[keyOf(of)];
          if (stored !== undefined && stored !== of.before) return stored;
          const changed = { ...tokens, [keyOf(of)]: of.token };
          writeAtomic(path, `${JSON.stringify({ version: 1, tokens: changed })}\n`, SECRET_FILE, SECRET_FOLDER);
          return of.token;
        },
      });
    },
  };
}

const marksSchema = z.discriminatedUnion('version', [
  z.object({
    version: z.literal(2),
    held: z.record(z.string(), z.object({ entrySeq: z.int().min(1), member: z.string() })),
    settled: z.array(z.string()),
  }),
  // Older builds wrote sequences instead of message ids. What they had stored is stored again, with the same id.
  z.object({ version: z.literal(1) }),
]);
interface Marks {
  readonly held: Readonly<Record<string, { readonly entrySeq: number; readonly member: string }>>;
  readonly settled: readonly string[];
}

/** The bridge's marks, in one file for each agent. `origin` and `nodeId` say where the agents are hosted. */
export function bridgeMarks(of: { root: string; space: string; origin: string; nodeId: string }) {
  const pathOf = (agentId: string): string => {
    const name = createHash('sha256')
      .update(JSON.stringify([of.origin, of.nodeId, agentId]))
      .digest('hex')
      .slice(0, 32);
    return join(cotalFolder(of.root), `space.${spaceKey(of.space)}`, 'provider', `${name}.json`);
  };
  return {
    read(agentId: string): Marks | undefined {
      const marks = readJsonFile(pathOf(agentId), marksSchema);
      return marks?.version === 2 ? marks : undefined;
    },
    write(agentId: string, marks: Marks): void {
      writeAtomic(pathOf(agentId), `${JSON.stringify({ version: 2, ...marks })}\n`, SECRET_FILE, SECRET_FOLDER);
    },
  };
}

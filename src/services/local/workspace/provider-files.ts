/**
 * Files of a provider link:
 *
 *   <COTAL_HOME>/hosted-tokens.json                   tokens by address and node (0600)
 *   <root>/.cotal/space.<key>/provider/<hash>.jsonl   which entries the bridge stored for a hosted agent; the hash is
 *                                                     that of the agent's origin, node and id
 *
 * The first line of the marks has them whole, and each further line a list of changes. Up to version 2 there was only
 * that first line, in `<hash>.json`.
 */
import { createHash } from 'node:crypto';
import { closeSync, constants, fdatasyncSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { spaceKey } from '../../../domain/names.ts';
import { type BridgeMarks, type MarkStore, Marks } from '../../../domain/provider/marks.ts';
import { readJson, shaped } from '../../../domain/wire/message.ts';
import { cotalHome } from '../broker/nats-binary.ts';
import { withFileLock } from '../processes/file-lock.ts';
import { readIfThere, readJsonFile, SECRET_FILE, SECRET_FOLDER, writeAtomic } from './files.ts';
import { cotalFolder } from './workspace.ts';
import { openSync, rmSync } from './workspace-fs.ts';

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

const heldSchema = z.object({
  entrySeq: z.int().min(1),
  member: z.string(),
  witness: z.string().optional(),
  seq: z.int().optional(),
  revision: z.int().optional(),
});
const MARKS_VERSION = 3;
/** Version 1 had sequences instead of message ids, and counts as no marks. */
const marksSchema = z.object({
  version: z.literal([2, MARKS_VERSION]),
  held: z.record(z.string(), heldSchema),
  settled: z.array(z.string()),
  storing: z.record(z.string(), z.int()).optional(),
});
const laterSchema = z.object({ version: z.int().gt(MARKS_VERSION) });
const changesSchema = z.array(z.tuple([z.string(), z.union([z.int(), heldSchema, z.enum(['settled', 'released'])])]));

/** The bridge's marks, in one file for each agent. `origin` and `nodeId` say where the agents are hosted. */
export function bridgeMarks(of: { root: string; space: string; origin: string; nodeId: string }): MarkStore {
  const pathOf = (agentId: string, ending: 'json' | 'jsonl' = 'jsonl'): string => {
    const name = createHash('sha256')
      .update(JSON.stringify([of.origin, of.nodeId, agentId]))
      .digest('hex')
      .slice(0, 32);
    return join(cotalFolder(of.root), `space.${spaceKey(of.space)}`, 'provider', `${name}.${ending}`);
  };
  return {
    read: (agentId) => readMarks(pathOf(agentId)) ?? readMarks(pathOf(agentId, 'json')),
    write(agentId, marks) {
      const line = `${JSON.stringify({ version: MARKS_VERSION, ...marks })}\n`;
      writeAtomic(pathOf(agentId), line, SECRET_FILE, SECRET_FOLDER);
      rmSync(pathOf(agentId, 'json'), { force: true });
    },
    append(agentId, changes) {
      // It must not create the file, which would then lack its first line.
      const file = openSync(pathOf(agentId), constants.O_WRONLY | constants.O_APPEND);
      try {
        writeFileSync(file, `${JSON.stringify(changes)}\n`);
        fdatasyncSync(file);
      } finally {
        closeSync(file);
      }
    },
  };
}

/**
 * A damaged line may have released any entry before it, so those are forgotten. The bridge finds them again in the space,
 * or else stores them again.
 * @throws Plane3Error `file.unreadable`, also for the marks of a later release.
 */
function readMarks(path: string): BridgeMarks | undefined {
  const text = readIfThere(path);
  if (text === undefined) return undefined;
  const [first, ...later] = text.split('\n').map((line) => readJson(Buffer.from(line)));
  if (shaped(laterSchema, first))
    throw new Plane3Error('file.unreadable', { path, reason: 'it is of a later release' });
  const marks = new Marks(shaped(marksSchema, first));
  // What follows the last line break is a write that was cut off, and never acted upon.
  for (const line of later.slice(0, -1)) {
    const changes = shaped(changesSchema, line);
    if (changes === undefined) {
      marks.held.clear();
      marks.storing.clear();
    }
    for (const change of changes ?? []) marks.apply(change);
  }
  return marks.whole();
}

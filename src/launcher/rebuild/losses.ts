/** What the store of a space has lost, in `<root>/.cotal/space.<key>/losses.json`, and the check that reports it. */
import { join } from 'node:path';
import { z } from 'zod';
import { describeError } from '../../domain/errors/catalogue.ts';
import { spaceKey } from '../../domain/names.ts';
import { streams } from '../../domain/wire/subjects.ts';
import type { ClaimsByPath } from '../../services/local/keys/agent-files.ts';
import { accountsOf } from '../../services/local/keys/auth-store.ts';
import { mint } from '../../services/local/keys/mint.ts';
import { readJsonFile, SECRET_FILE, SECRET_FOLDER, writeAtomic } from '../../services/local/workspace/files.ts';
import { cotalFolder } from '../../services/local/workspace/workspace.ts';
import { certainConsumers } from '../../services/nats/system/consumer-names.ts';
import type { CheckName } from '../doctor/checks.ts';
import { type Fact, fact } from '../doctor/fact.ts';
import { mayBeServed } from './daemons.ts';
import { emptiedStreams, lostConsumers } from './damage.ts';
import { olderParts } from './older-parts.ts';
import { PRINCIPAL, type StoreAccess, withStore } from './store.ts';
import { withoutWarnedCopies } from './warned-marks.ts';

/** The parts whose files were damaged. Only one that has kept its whole records has `lastSeq`: the sequence at which it ended. */
const damagedSchema = z.record(z.string(), z.object({ lastSeq: z.number().optional() }));
type Damaged = z.infer<typeof damagedSchema>;

const lossesSchema = z.object({
  version: z.literal(1),
  /** Written before a part is created again: from then on, the store does not show that it was lost. `found` had their content. */
  rebuilding: z
    .object({
      parts: z.array(z.string()),
      at: z.number(),
      found: z.array(z.string()).optional(),
      damaged: damagedSchema.optional(),
    })
    .optional(),
  /** What could not be rebuilt. */
  lost: z.array(z.object({ part: z.string(), what: z.string(), at: z.number() })),
});
type Losses = z.infer<typeof lossesSchema>;
type Workspace = { root: string; space: string };

export const lossesPath = ({ root, space }: Workspace): string =>
  join(cotalFolder(root), `space.${spaceKey(space)}`, 'losses.json');
export const readLosses = (workspace: Workspace): Losses =>
  readJsonFile(lossesPath(workspace), lossesSchema) ?? { version: 1, lost: [] };
export const keepLosses = (workspace: Workspace, losses: Losses): void =>
  writeAtomic(lossesPath(workspace), `${JSON.stringify(losses, undefined, 2)}\n`, SECRET_FILE, SECRET_FOLDER);

/** Adds a damaged part to the rebuild that the next `up` carries out. What an unfinished one has recorded for it stays. */
export function noteDamage(workspace: Workspace, part: string, kept: Damaged[string]): void {
  const losses = readLosses(workspace);
  const { parts = [], at = Date.now(), found = [], damaged = {} } = losses.rebuilding ?? {};
  const wasLost = parts.includes(part) && !found.includes(part);
  keepLosses(workspace, {
    ...losses,
    rebuilding: {
      parts: [...new Set([...parts, part])],
      at,
      found: found.filter((each) => each !== part),
      damaged: { ...damaged, [part]: damaged[part] ?? (wasLost ? {} : kept) },
    },
  });
}

/** How long the check fails after a loss. */
const REPORT_FOR_MS = 24 * 3_600_000;

/** `store.content`: whether something has to be rebuilt. `store.lost`: what a rebuild could not bring back. */
export async function lossFacts(
  workspace: Workspace,
  access: StoreAccess | undefined,
  fileClaims: () => ClaimsByPath,
): Promise<Fact[]> {
  return [
    await check('store.content', 'no stream has lost its content, and no agent its consumer', async () => {
      const parts = readLosses(workspace).rebuilding?.parts ?? (access && (await lostParts(access, fileClaims)));
      if (parts === undefined) throw new Error('the broker does not answer');
      return parts.map((part) => `${part} has to be rebuilt`);
    }),
    await check('store.lost', 'no loss was recorded in the last 24 hours', async () =>
      readLosses(workspace)
        .lost.filter(({ at }) => Date.now() - at <= REPORT_FOR_MS)
        .map(({ part, what, at }) => `with ${part} (${new Date(at).toISOString()}): ${what}`),
    ),
  ];
}

function lostParts(access: StoreAccess, fileClaims: () => ClaimsByPath): Promise<string[]> {
  // Without this list, each agent's consumer is asked for.
  const listing = listedConsumers(access).catch(() => new Set<string>());
  return withStore(access, async (store) => {
    const rows = await store.memberRows();
    const emptied = await emptiedStreams(store, rows);
    if (emptied.length > 0) return emptied;
    const consumers = await lostConsumers(store, { rows, fileClaims: fileClaims(), consumers: await listing });
    const older = await olderParts(store, withoutWarnedCopies(store, rows.marks), []);
    // Beside a daemon, `up` would not rebuild older parts.
    return older.length === 0 || (await mayBeServed(store)) ? consumers : [...consumers, ...older];
  });
}

async function listedConsumers({ keys, dial, timeoutMs }: StoreAccess): Promise<Set<string>> {
  const connection = await dial(await mint(keys, { profile: { profile: 'health' }, name: PRINCIPAL }));
  const account = accountsOf(keys.space).plane;
  const stream = streams(keys.space.space).dlv;
  return certainConsumers({ connection, account, stream, timeoutMs }).finally(() => connection.close());
}

async function check(name: CheckName, good: string, find: () => Promise<string[]>): Promise<Fact> {
  try {
    const wrong = await find();
    return fact(name, wrong.length === 0, wrong, wrong.join('; ') || good);
  } catch (error) {
    return fact(name, null, null, `unknown: ${describeError(error).message}`);
  }
}

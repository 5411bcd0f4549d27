/**
 * The hosted entries that the links of a workspace have withdrawn, in `<root>/.cotal/space.<key>/provider/withdrawn.json`.
 * Several links may share an entry, so all of them use this file.
 */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { spaceKey } from '../../../domain/names.ts';
import { type Withdrawal, type WithdrawalStore, Withdrawals } from '../../../domain/provider/withdrawals.ts';
import { withFileLock } from '../processes/file-lock.ts';
import { readJsonFile, SECRET_FILE, SECRET_FOLDER, writeAtomic } from './files.ts';
import { cotalFolder } from './workspace.ts';

const fileSchema = z.object({
  version: z.literal(1),
  withdrawn: z.array(z.object({ member: z.string(), msgId: z.string(), entrySeq: z.int() })),
});

/** The newest ones that are kept: those of many skips of a whole window. */
const KEPT = 20_000;

/** Its methods throw Plane3Error `file.unreadable`, `file.unwritable`, `file.locked`. */
export function withdrawalFile(of: { root: string; space: string }): WithdrawalStore {
  const path = join(cotalFolder(of.root), `space.${spaceKey(of.space)}`, 'provider', 'withdrawn.json');
  const readAll = (): Withdrawal[] => readJsonFile(path, fileSchema)?.withdrawn ?? [];
  let last: { readonly version: string; readonly withdrawals: Withdrawals } | undefined;
  return {
    read() {
      const stats = statSync(path, { throwIfNoEntry: false });
      const version = stats === undefined ? '' : `${stats.ino} ${stats.size} ${stats.mtimeMs}`;
      if (last?.version !== version) last = { version, withdrawals: new Withdrawals(readAll()) };
      return last.withdrawals;
    },
    add(added) {
      const work = async (): Promise<void> => {
        const withdrawn = [...readAll(), ...added].slice(-KEPT);
        writeAtomic(path, `${JSON.stringify({ version: 1, withdrawn })}\n`, SECRET_FILE, SECRET_FOLDER);
      };
      return withFileLock({ path, work });
    },
  };
}

/**
 * Remembers the marks for which `up` has warned of a short DLV instead of rebuilding it. Without this record, a later check
 * would take the copies that were confirmed meanwhile for lost ones. It is not in `losses.json`, which operators may delete.
 */
import { join } from 'node:path';
import { z } from 'zod';
import { memberKey, spaceKey } from '../../domain/names.ts';
import { readJsonFile, SECRET_FILE, SECRET_FOLDER, writeAtomic } from '../../services/local/workspace/files.ts';
import { cotalFolder } from '../../services/local/workspace/workspace.ts';
import type { MemberRows, Store } from './store.ts';

type Marks = MemberRows['marks'];

/** The `copy` of each warned mark, by its member's key. */
const warnedSchema = z.record(z.string(), z.number());

const pathOf = ({ root, space }: Store): string =>
  join(cotalFolder(root), `space.${spaceKey(space)}`, 'warned-marks.json');

/** Undefined if the file is unreadable, which must not stop the other checks. */
function readWarned(store: Store): Record<string, number> | undefined {
  try {
    return readJsonFile(pathOf(store), warnedSchema) ?? {};
  } catch {
    return undefined;
  }
}

export function noteWarned(store: Store, marks: Marks): void {
  const warned = readWarned(store) ?? {};
  for (const { member, mark } of marks) warned[memberKey(member)] = mark.copy ?? 0;
  writeAtomic(pathOf(store), `${JSON.stringify(warned)}\n`, SECRET_FILE, SECRET_FOLDER);
}

/** The marks for which no warning is known. */
export function marksToWarnOf(store: Store, marks: Marks): Marks {
  const warned = readWarned(store) ?? {};
  return marks.filter(({ member, mark }) => warned[memberKey(member)] !== mark.copy);
}

/**
 * Removes `copy` from the marks that `up` has warned of, so that they trigger no rebuild, which could repeat finished jobs.
 * If the file is unreadable, removes it from all marks.
 */
export function withoutWarnedCopies(store: Store, marks: Marks): Marks {
  const warned = readWarned(store);
  return marks.map(({ member, mark }) => ({
    member,
    mark: warned === undefined || warned[memberKey(member)] === mark.copy ? { ...mark, copy: undefined } : mark,
  }));
}

/** The space of a command that names none: the only one of the workspace, otherwise `main`. */
import { spacesOf } from './auth-store.ts';
import { listMeshes } from './mesh-registry.ts';
import { realFolder } from './processes.ts';

export function defaultSpace(root: string): string {
  const recorded = listMeshes().flatMap((entry) =>
    entry.kind === 'mesh' && realFolder(entry.record.root) === realFolder(root) ? [entry.record.space] : [],
  );
  const [only, ...others] = new Set([...spacesOf(root), ...recorded]);
  return only !== undefined && others.length === 0 ? only : 'main';
}

/** The space of a command that names none: the only one of the workspace, otherwise `main`. */

import { listMeshes } from '../broker/mesh-registry.ts';
import { isStandby, settingsIfReadable } from '../broker/saved-settings.ts';
import { spacesOf } from '../keys/auth-store.ts';
import { realFolder } from '../processes/processes.ts';
import { namesIn } from './files.ts';
import { cotalFolder } from './workspace.ts';

export function defaultSpace(root: string): string {
  const recorded = listMeshes().flatMap((entry) =>
    entry.kind === 'mesh' && realFolder(entry.record.root) === realFolder(root) ? [entry.record.space] : [],
  );
  const settings = settingsIfReadable(root);
  const open = settings?.mode === 'open' ? Object.keys(settings.spaces) : [];
  const known = isStandby(root) ? [] : [...spacesOf(root), ...open, ...recorded];
  const [only, ...others] = new Set(known.length > 0 ? known : spacesWithCredentials(root));
  return only !== undefined && others.length === 0 ? only : 'main';
}

/** The spaces with a folder of credentials, which is all that a standby has of one. */
const spacesWithCredentials = (root: string): string[] =>
  namesIn(cotalFolder(root)).flatMap((name) => {
    const [, key] = /^space\.([0-9a-f]+)$/.exec(name) ?? [];
    return key === undefined ? [] : Buffer.from(key, 'hex').toString('utf8');
  });

/** The space of a command that names none: that of its run or session, or the workspace's only one, or else `main`. */

import { listMeshes } from '../broker/mesh-registry.ts';
import { isStandby, settingsIfReadable } from '../broker/saved-settings.ts';
import { spacesOf } from '../keys/auth-store.ts';
import { realFolder } from '../processes/processes.ts';
import { namesIn } from './files.ts';
import { cotalFolder } from './workspace.ts';

/** A container sets COTAL_SPACE too, so it takes another variable to recognize a run or a session. */
export const spaceInRun = (env: NodeJS.ProcessEnv): string | undefined =>
  env.COTAL_SEQ || env.COTAL_SESSION ? env.COTAL_SPACE : undefined;

/** The default space of this process. */
export const ownSpace = (root: string): string => defaultSpace(root, spaceInRun(process.env));

/** @param own Is chosen if the workspace has it. */
export function defaultSpace(root: string, own?: string): string {
  const recorded = listMeshes().flatMap((entry) =>
    entry.kind === 'mesh' && realFolder(entry.record.root) === realFolder(root) ? [entry.record.space] : [],
  );
  const settings = settingsIfReadable(root);
  const open = settings?.mode === 'open' ? Object.keys(settings.spaces) : [];
  const known = isStandby(root) ? [] : [...spacesOf(root), ...open, ...recorded];
  const spaces = new Set(known.length > 0 ? known : spacesWithCredentials(root));
  if (own !== undefined && spaces.has(own)) return own;
  const [only, ...others] = spaces;
  return only !== undefined && others.length === 0 ? only : 'main';
}

/** The spaces with a folder of credentials, which is all that a standby has of one. */
const spacesWithCredentials = (root: string): string[] =>
  namesIn(cotalFolder(root)).flatMap((name) => {
    const [, key] = /^space\.([0-9a-f]+)$/.exec(name) ?? [];
    return key === undefined ? [] : Buffer.from(key, 'hex').toString('utf8');
  });

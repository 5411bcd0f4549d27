import { resolve } from 'node:path';
import { parseSpace } from '../../domain/names.ts';
import { ownSpace } from '../../services/local/workspace/default-space.ts';
import { hideFromGit, nearestRoot, workspaceRoot } from '../../services/local/workspace/workspace.ts';

export { type BrokerAddress, brokerOf } from '../../services/local/broker/broker-address.ts';

/** The options that all commands share. */
export interface SharedOptions {
  readonly json?: boolean;
  readonly root?: string;
  readonly space?: string;
}

export interface Workspace {
  readonly root: string;
  readonly space: string;
}

/**
 * @throws Plane3Error `place.root` or `start.root` if there is no workspace, `name.space` if the space name is invalid.
 */
export function workspaceOf(options: SharedOptions): Workspace {
  const root = workspaceRoot(namedRoot(options));
  hideFromGit(root);
  return { root, space: spaceOf(options, root) };
}

/**
 * The same for a command that may create the workspace: without an existing one, it is `--root` or the working
 * directory.
 */
export function workspaceToCreate(options: SharedOptions): Workspace {
  const named = namedRoot(options);
  const root = named === undefined ? (nearestRoot(process.cwd()) ?? process.cwd()) : resolve(named);
  return { root, space: spaceOf(options, root) };
}

const namedRoot = ({ root }: SharedOptions): string | undefined => root ?? (process.env.COTAL_ROOT || undefined);

const spaceOf = ({ space }: SharedOptions, root: string): string =>
  space === undefined ? ownSpace(root) : parseSpace(space);

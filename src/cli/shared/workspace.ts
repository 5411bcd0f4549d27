/**
 * Finds the workspace, space and broker of a command. All commands use the same rules:
 *
 *   root    --root, or the nearest directory with a `.cotal`, from the working directory upwards
 *   space   --space, or the only space of the workspace, otherwise `main`
 *   broker  the servers that the workspace names, otherwise the one that this machine's mesh registry has for it
 */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { parseSpace } from '../../domain/names.ts';
import { spacesOf } from '../../services/local/auth-store.ts';
import { defaultSpace } from '../../services/local/default-space.ts';
import { type MeshRecord, recordFor } from '../../services/local/mesh-registry.ts';
import { realFolder } from '../../services/local/processes.ts';
import { namedServers } from '../../services/local/saved-settings.ts';
import { authFolder, hideFromGit, nearestRoot, spaceFile, workspaceRoot } from '../../services/local/workspace.ts';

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
  const root = workspaceRoot(options.root);
  hideFromGit(root);
  return { root, space: spaceOf(options, root) };
}

/**
 * The same for a command that may create the workspace: without an existing one, it is `--root` or the working
 * directory.
 */
export function workspaceToCreate(options: SharedOptions): Workspace {
  const root = options.root === undefined ? (nearestRoot(process.cwd()) ?? process.cwd()) : resolve(options.root);
  return { root, space: spaceOf(options, root) };
}

const spaceOf = ({ space }: SharedOptions, root: string): string =>
  space === undefined ? defaultSpace(root) : parseSpace(space);

export interface BrokerAddress {
  readonly url: string;
  /** Set if the mesh requires TLS. */
  readonly tls?: { readonly caFile?: string };
  readonly record: MeshRecord | undefined;
}

/**
 * The broker of a space.
 * @param server The address to use if none is recorded.
 * @throws Plane3Error `place.other-root` if the mesh registry has this space only in another workspace,
 *   `place.no-broker` if no address is known, `auth.missing` if the workspace has only other spaces.
 */
export function brokerOf({ root, space }: Workspace, server?: string): BrokerAddress {
  const record = recordFor({ space, root });
  if (record === undefined) {
    // Until `cotal up` has completed a restore, the servers have only a part of the space.
    const named = existsSync(spaceFile({ root, space }, 'restore.json')) ? undefined : namedServers({ root, space });
    const url = server ?? named?.url;
    if (url !== undefined) return { ...named, url, record };
    const spaces = spacesOf(root);
    if (spaces.length === 0 || spaces.includes(space)) throw new Plane3Error('place.no-broker', { space, root });
    throw new Plane3Error('auth.missing', { what: `space ${space}`, path: authFolder(root) });
  }
  if (!isSame(record.root, root)) {
    throw new Plane3Error('place.other-root', { space, recorded: record.root, root });
  }
  const { url, tls } = record;
  return { url, record, ...(tls === undefined ? {} : { tls: tls.caFile === undefined ? {} : { caFile: tls.caFile } }) };
}

/** Whether two paths lead to the same directory, after following links. */
function isSame(one: string, other: string): boolean {
  return realFolder(one) === realFolder(other);
}

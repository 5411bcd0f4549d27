/** Where commands and an embedded manager find the broker of a workspace. */
import { existsSync } from 'node:fs';
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { spacesOf } from '../keys/auth-store.ts';
import { realFolder } from '../processes/processes.ts';
import { authFolder, spaceFile } from '../workspace/workspace.ts';
import type { MeshRecord } from './mesh-registry.ts';
import { recordFor } from './own-record.ts';
import { namedServers } from './saved-settings.ts';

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
export function brokerOf({ root, space }: { root: string; space: string }, server?: string): BrokerAddress {
  const record = recordFor({ space, root }, server);
  if (record === undefined) {
    // Until `cotal up` has completed a restore, the servers have only a part of the space.
    const named = existsSync(spaceFile({ root, space }, 'restore.json')) ? undefined : namedServers({ root, space });
    const url = server ?? named?.url;
    if (url !== undefined) return { ...named, url, record };
    const spaces = spacesOf(root);
    if (spaces.length === 0 || spaces.includes(space)) throw new Plane3Error('place.no-broker', { space, root });
    throw new Plane3Error('auth.missing', { what: `space ${space}`, path: authFolder(root) });
  }
  if (realFolder(record.root) !== realFolder(root)) {
    throw new Plane3Error('place.other-root', { space, recorded: record.root, root });
  }
  const { url, tls } = record;
  return { url, record, ...(tls === undefined ? {} : { tls: tls.caFile === undefined ? {} : { caFile: tls.caFile } }) };
}

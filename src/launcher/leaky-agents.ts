/** Finds the agents that can hear more than their grant says on an older nats-server (`domain/auth/leaky-patterns.ts`). */
import type { ServerInfo } from '@nats-io/nats-core';
import { isLeakyServer, leakyPatterns } from '../domain/auth/leaky-patterns.ts';
import { readGrant } from '../domain/client/agent-identity.ts';
import { principalOf } from '../domain/names.ts';
import { claimsOnce } from '../services/local/keys/agent-files.ts';
import { greetingOf, infoOf } from '../services/nats/connection/greeting.ts';
import { type StoreAccess, withStore } from './rebuild/store.ts';

export interface LeakyAgent {
  readonly space: string;
  readonly principal: string;
  readonly patterns: readonly string[];
}

const ifLeaky = (space: string, principal: string, read: readonly string[]): LeakyAgent[] => {
  const patterns = leakyPatterns(read);
  return patterns.length === 0 ? [] : [{ space, principal, patterns }];
};

/** By the workspace's credential files, which can be read before a broker runs. */
export const leakyByFiles = (root: string, spaces: readonly string[]): LeakyAgent[] =>
  spaces.flatMap((space) =>
    [...claimsOnce({ root, space })().values()].flatMap((claims) =>
      ifLeaky(space, claims.name, readGrant(claims, space, claims.name).read),
    ),
  );

/** By the stored grants, which also cover the agents whose files are elsewhere. */
export const leakyByGrants = (access: StoreAccess): Promise<LeakyAgent[]> =>
  withStore(access, async (store) =>
    (await store.acls()).flatMap(({ member, acl }) =>
      acl.kind === 'grant' ? ifLeaky(store.space, principalOf(member), acl.issued) : [],
    ),
  );

/**
 * Whether the broker has the fault. An agent chooses its node, so one older node of a cluster is enough.
 * @param info Of the node to which the caller is connected.
 */
export async function isLeakyBroker(
  info: ServerInfo | undefined,
  timeoutMs: number,
  servers: readonly string[] = [],
): Promise<boolean> {
  const greetings = await Promise.all(servers.map((url) => greetingOf(url, timeoutMs)));
  const versions = greetings.flatMap((greeting) => ('line' in greeting && infoOf(greeting.line)?.version) || []);
  return [info?.version ?? '', ...versions].some(isLeakyServer);
}

/** @param own The space that need not be named. */
export const describeLeaky = (agents: readonly LeakyAgent[], own: string): string =>
  agents
    .map(
      ({ space, principal, patterns }) =>
        `${principal}${space === own ? '' : ` of space ${space}`} (${patterns.join(', ')})`,
    )
    .join(', ');

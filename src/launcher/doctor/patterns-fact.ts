/** Checks that no agent's read pattern leaks on this broker. */
import type { ServerInfo } from '@nats-io/nats-core';
import { messageOf } from '../../domain/errors/catalogue.ts';
import { NATS_SERVER_LEAK_FIXED } from '../../domain/launcher/versions.ts';
import { describeLeaky, isLeakyBroker, leakyByGrants } from '../leaky-agents.ts';
import type { StoreAccess } from '../rebuild/store.ts';
import { type Fact, fact } from './fact.ts';

const NAME = 'agents.patterns';

/** No fact unless a pattern leaks, or may leak. */
export async function patternsFacts(
  access: StoreAccess,
  info: ServerInfo | undefined,
  servers?: readonly string[],
): Promise<Fact[]> {
  try {
    const agents = (await isLeakyBroker(info, access.timeoutMs, servers)) ? await leakyByGrants(access) : [];
    if (agents.length === 0) return [];
    const names = describeLeaky(agents, access.keys.space.space);
    const words = `before nats-server ${NATS_SERVER_LEAK_FIXED}, these agents can also hear all deeper channels: ${names}`;
    return [fact(NAME, false, { agents }, words)];
  } catch (error) {
    return [fact(NAME, null, null, `unknown: ${messageOf(error)}`)];
  }
}

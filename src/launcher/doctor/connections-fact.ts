/** Checks that the agents of a space are well below their limit of connections, and names who has the most. */
import type { UserClaims } from '../../domain/auth/claims.ts';
import type { ScanResult } from '../../domain/daemon/sweep.ts';
import { NO_LIMIT } from '../../domain/launcher/connection-limit.ts';
import type { Keyring } from '../../services/keys/keyring.ts';
import type { CheckName } from './checks.ts';
import { type Fact, fact } from './fact.ts';

const WARN_SHARE = 0.8;

export async function connectionsFact(
  name: CheckName,
  ring: Keyring,
  scanning: Promise<ScanResult<UserClaims>>,
): Promise<Fact> {
  const [scan, held, { space }] = await Promise.all([scanning, ring.held(), ring.keys()]);
  if (scan.kind === 'incomplete') return fact(name, null, null, `unknown: ${scan.why}`);
  const signed = held.find(({ account }) => account === space.account.publicKey)?.connectionLimit ?? NO_LIMIT;
  const limit = signed === NO_LIMIT ? null : signed;
  const connections = scan.connections.length;
  const most = mostConnected(scan.connections);
  const count = limit === null ? `${connections} open` : `${connections} open, of at most ${limit}`;
  const words =
    most === null || most.connections === 1 ? count : `${count}; ${most.principal} has the most (${most.connections})`;
  return fact(name, limit === null || connections < limit * WARN_SHARE, { connections, limit, most }, words);
}

function mostConnected(users: readonly UserClaims[]): { principal: string; connections: number } | null {
  const counts = new Map<string, number>();
  for (const { name } of users) counts.set(name, (counts.get(name) ?? 0) + 1);
  const [first] = [...counts].sort(([, a], [, b]) => b - a);
  return first === undefined ? null : { principal: first[0], connections: first[1] };
}

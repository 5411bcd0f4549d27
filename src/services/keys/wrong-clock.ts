/** Finds out whether a broker refuses new credentials because, by its clock, they have expired. It does not say so itself. */
import { type ClockDifference, describeClocks, isTolerated } from '../../domain/clocks.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { operatorKeys } from '../local/keys/auth-store.ts';
import { mint } from '../local/keys/mint.ts';
import { connectOnce, type Dial } from '../nats/connection/connect.ts';
import { parseDriverError } from '../nats/connection/driver-errors.ts';
import { askClocks } from '../nats/system/clocks.ts';

type Reach = Omit<Dial, 'credential' | 'name'>;

/** The credential for this has no end, so that any clock accepts it. Its key never leaves this call. */
export async function compareClocks(root: string, reach: Reach): Promise<ClockDifference[]> {
  const operator = await operatorKeys({ root, create: false });
  const credential = await mint({ operator }, { profile: { profile: 'health' }, name: 'local.clock', lifeS: null });
  const connection = await connectOnce({ ...reach, name: 'clock', credential });
  return askClocks(connection, 'health').finally(() => connection.close());
}

/** @param cause Of a dial with a credential that was just issued. @returns Undefined unless the clock explains it. */
export async function clockError(root: string, reach: Reach, cause: unknown): Promise<Plane3Error | undefined> {
  const { kind } = parseDriverError(cause);
  if (kind !== 'unauthorized' && kind !== 'expired') return undefined;
  const differences = await compareClocks(root, reach).catch(() => []);
  const behind = differences.filter((each) => each.aheadMs < 0 && !isTolerated(each));
  if (behind.length === 0) return undefined;
  return new Plane3Error('clock.behind', { url: reach.url, reason: describeClocks(behind) }, { cause });
}

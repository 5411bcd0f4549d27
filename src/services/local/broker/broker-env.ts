/** Sets the garbage collector of a nats-server that plane3 starts. Go does not read a container's memory limit itself. */
import { totalmem } from 'node:os';
import { MIB } from '../../../domain/sizes.ts';

/** What `cotal up`, the daemon and the manager need beside the broker with large posts, about 400 MiB, and a margin. */
const OTHERS_MIB = 512;
/** With half of this, collecting garbage slows a backlog of 130,000 entries. */
const LEAST_MIB = 256;

/** The broker's environment. The user's own variables win. */
export function brokerEnv(): NodeJS.ProcessEnv {
  const limit = process.constrainedMemory();
  // Without a limit, Node.js reports 0 or about 2^64.
  const isLimited = limit > 0 && limit < totalmem();
  const shareMiB = Math.max(LEAST_MIB, Math.floor(limit / MIB) - OTHERS_MIB);
  // By default, Go lets the heap grow to twice of what is in use, which is mostly remembered ids.
  return { GOGC: '50', ...(isLimited && { GOMEMLIMIT: `${shareMiB}MiB` }), ...process.env };
}

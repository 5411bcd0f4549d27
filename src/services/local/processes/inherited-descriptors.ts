/**
 * Keeps the descriptors that this process has inherited, such as a cron job's lock, from its children. Node.js does that
 * only for the lowest numbers. Where possible they stay open here, so that the caller's lock lasts as long as this process.
 */
import { closeSync, openSync } from 'node:fs';
import { namesIn } from '../workspace/files.ts';
import { descriptorLimitOf, PROC, readOr } from './processes.ts';

/** Entries for the `stdio` of a child, by descriptor. `spawn` cannot close a descriptor, so they replace it by /dev/null. */
export type StdioMask = readonly (number | 'ignore')[];

const O_CLOEXEC = 0o2000000;

/** Returns the mask for all inherited descriptors, which is empty without `/proc`. It opens /dev/null, and never closes it. */
export function maskInherited(): StdioMask {
  const inherited = namesIn(`${PROC}/self/fd`).map(Number).filter(isPassedOn);
  // `spawn` copies each masked descriptor to a number above the highest of them, which must be below the process's limit.
  // So a descriptor that is too close to that limit is closed instead.
  const room = (descriptorLimitOf('self') ?? Number.POSITIVE_INFINITY) - inherited.length;
  const masked = inherited.filter((descriptor) => descriptor < room);
  for (const descriptor of inherited) if (descriptor >= room) closeSync(descriptor);
  const mask = new Array<StdioMask[number]>(Math.max(-1, ...masked) + 1).fill('ignore');
  const devNull = openSync('/dev/null', 'r');
  for (const descriptor of masked) mask[descriptor] = devNull;
  return mask;
}

/** Node.js opens all of its own descriptors with O_CLOEXEC. */
function isPassedOn(descriptor: number): boolean {
  const [, flags] = /^flags:\s*(\d+)/m.exec(readOr(`${PROC}/self/fdinfo/${descriptor}`) ?? '') ?? [];
  return descriptor > 2 && flags !== undefined && (Number.parseInt(flags, 8) & O_CLOEXEC) === 0;
}

/** Reads the resources that a local process uses from /proc. On systems other than Linux every figure is NaN. */
import { readdirSync, readFileSync } from 'node:fs';

/** One tick of the kernel's CPU accounting, in milliseconds. */
const TICK_MS = 10;

export interface Held {
  readonly rss: number;
  /** The largest `rss` so far. */
  readonly peakRss: number;
  /** The part of `rss` that no file backs, which a container at its limit cannot give up. */
  readonly anonymous: number;
  readonly descriptors: number;
  /** CPU time used so far. */
  readonly cpuMs: number;
  /** System calls that wrote, so far. */
  readonly writes: number;
}

export function heldBy(pid: number): Held {
  try {
    const after = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1)?.split(' ') ?? [];
    const status = readFileSync(`/proc/${pid}/status`, 'utf8');
    return {
      rss: Number(/^VmRSS:\s+(\d+) kB$/m.exec(status)?.[1]) * 1024,
      peakRss: Number(/^VmHWM:\s+(\d+) kB$/m.exec(status)?.[1]) * 1024,
      anonymous: Number(/^RssAnon:\s+(\d+) kB$/m.exec(status)?.[1]) * 1024,
      descriptors: readdirSync(`/proc/${pid}/fd`).length,
      cpuMs: (Number(after[11]) + Number(after[12])) * TICK_MS,
      writes: Number(/^syscw: (\d+)$/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1]),
    };
  } catch {
    return {
      rss: Number.NaN,
      peakRss: Number.NaN,
      anonymous: Number.NaN,
      descriptors: Number.NaN,
      cpuMs: Number.NaN,
      writes: Number.NaN,
    };
  }
}

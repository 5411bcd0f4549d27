/** A wall clock for the processes of a test, nats-server included. The machine's clock and the test's own stay as they are. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';

export const MINUTE_S = 60;
export const HOUR_S = 60 * MINUTE_S;
export const DAY_S = 24 * HOUR_S;

const SOURCE = join(import.meta.dirname, 'shift.c');

/**
 * Call it in a test. A process with `env` goes by this clock, and so does all that it starts. Its monotonic clock does not move, so a
 * step forward is what a sleep looks like. A process of `reuseProcess()` is not shifted: see `reuseShiftedProcess`.
 * @param atEnd `afterAll` makes it a clock for all tests of a file.
 */
export function shiftedClock(seconds = 0, atEnd = onTestFinished) {
  const folder = mkdtempSync(join(tmpdir(), 'plane3-clock-'));
  atEnd(() => rmSync(folder, { recursive: true }));
  const env = { LD_PRELOAD: join(folder, 'shift.so'), CLOCK_SHIFT_FILE: join(folder, 'seconds') };
  execFileSync('cc', ['-O2', '-shared', '-fPIC', '-Wl,-z,now,-Bsymbolic', '-o', env.LD_PRELOAD, SOURCE]);
  const shift = new BigInt64Array([BigInt(seconds)]);
  writeFileSync(env.CLOCK_SHIFT_FILE, shift);
  refuseStaticBroker();
  const set = (toSeconds: number): void => {
    shift[0] = BigInt(toSeconds);
    // In place, because the processes have mapped the file.
    writeFileSync(env.CLOCK_SHIFT_FILE, shift, { flag: 'r+' });
  };
  return {
    env,
    now: () => Date.now() + Number(shift[0]) * 1000,
    set,
    step: (bySeconds: number) => set(Number(shift[0]) + bySeconds),
  };
}

/** It would keep the real time, and a test would pass without its fault. */
function refuseStaticBroker() {
  const broker = process.env.COTAL_NATS_SERVER;
  const loaded = execFileSync(broker, ['--version'], { env: { LD_TRACE_LOADED_OBJECTS: '1' }, encoding: 'utf8' });
  if (!loaded.includes('libc.so'))
    throw new Error(`${broker} is linked statically; name Debian's or one from "go install" in COTAL_NATS_SERVER`);
}

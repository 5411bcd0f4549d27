/** The signals that stop a daemon. */
import { STOP_SIGNALS } from '../local/processes/signals.ts';

export interface StopSignals {
  arm(): void;
  disarm(): void;
}

const ours = new WeakSet<object>();

/**
 * Whether the program that embeds the daemon has its own listener for the signal. The daemon's listeners run before the
 * program's, so when they call this function, it still sees a listener that the program added with `once`.
 */
export const hasOtherListener = (signal: string): boolean =>
  process.listeners(signal as NodeJS.Signals).some((listener) => !ours.has(listener));

export function stopSignals(stop: (signal: string) => void): StopSignals {
  const listeners = STOP_SIGNALS.map((signal) => [signal, () => stop(signal)] as const);
  for (const [, listener] of listeners) ours.add(listener);
  return {
    arm: () => {
      for (const [signal, listener] of listeners) process.prependListener(signal, listener);
    },
    disarm: () => {
      for (const [signal, listener] of listeners) process.off(signal, listener);
    },
  };
}

/** The signals that stop a daemon. */
import { STOP_SIGNALS } from '../local/signals.ts';

export interface StopSignals {
  arm(): void;
  disarm(): void;
}

export function stopSignals(stop: (signal: string) => void): StopSignals {
  const listeners = STOP_SIGNALS.map((signal) => [signal, () => stop(signal)] as const);
  return {
    arm: () => {
      for (const [signal, listener] of listeners) process.on(signal, listener);
    },
    disarm: () => {
      for (const [signal, listener] of listeners) process.off(signal, listener);
    },
  };
}

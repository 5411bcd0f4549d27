/** The signals that stop a daemon. */
const SIGNALS = ['SIGTERM', 'SIGINT', 'SIGHUP'] as const;

export interface StopSignals {
  arm(): void;
  disarm(): void;
}

export function stopSignals(stop: (signal: string) => void): StopSignals {
  const listeners = SIGNALS.map((signal) => [signal, () => stop(signal)] as const);
  return {
    arm: () => {
      for (const [signal, listener] of listeners) process.on(signal, listener);
    },
    disarm: () => {
      for (const [signal, listener] of listeners) process.off(signal, listener);
    },
  };
}

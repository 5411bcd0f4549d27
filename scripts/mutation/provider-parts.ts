/** The parts of the provider plane that settle messages, and send them again. */
import type { Part } from './part.ts';

const tests = ['unit/provider/{store,window,ready-set,rules}', 'provider/acceptance-in-process'];

export const PROVIDER_PARTS: Readonly<Record<string, Part>> = {
  acks: {
    about: "what a provider's ack settles",
    files: ['provider/engine/acks.ts', 'provider/registry/window.ts'],
    tests,
    simulations: [],
  },
  replay: {
    about: 'what is sent again after a reconnect',
    files: ['provider/registry/replay.ts', 'provider/engine/deliveries.ts'],
    tests,
    simulations: [],
  },
};

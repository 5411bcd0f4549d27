/** The parts of the provider plane that settle messages, and send them again. */
import type { Part } from './part.ts';

export const PROVIDER_PARTS: Readonly<Record<string, Part>> = {
  acks: {
    about: "what a provider's ack settles",
    files: ['provider/engine/acks.ts', 'provider/registry/window.ts'],
    tests: ['unit/provider/{acks,store,window}'],
    simulations: ['unit/provider/model'],
  },
  replay: {
    about: 'what is sent again after a reconnect',
    files: ['provider/registry/replay.ts', 'provider/engine/deliveries.ts'],
    tests: ['unit/provider/{replay,pages,readiness,reaper}'],
    simulations: ['unit/provider/model'],
  },
};

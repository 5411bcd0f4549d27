/** The parts of the provider plane that know who is there. */
import type { Part } from './part.ts';

const simulations = ['provider/acceptance-in-process'];

export const PRESENCE_PARTS: Readonly<Record<string, Part>> = {
  readiness: {
    about: 'which connection may get the messages of an agent',
    files: [
      'domain/provider/readiness.ts',
      'provider/registry/policy.ts',
      'provider/registry/readiness.ts',
      'provider/registry/ready-set.ts',
      'provider/registry/send.ts',
    ],
    tests: ['unit/provider/{readiness,ready-set,rules}'],
    simulations,
  },
  reaper: {
    about: 'when a silent provider and its agents count as offline',
    files: ['domain/provider/liveness.ts', 'provider/registry/sweep.ts', 'provider/registry/departures.ts'],
    tests: ['unit/provider/{reaper,rules}'],
    simulations,
  },
};

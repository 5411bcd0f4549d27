/** The parts of the delivery daemon. */
import type { Part } from './part.ts';

export const DAEMON_PARTS: Readonly<Record<string, Part>> = {
  routing: {
    about: 'who gets a post',
    files: ['domain/writer/routing.ts', 'domain/writer/classes.ts'],
    tests: ['unit/writer/{routing,classes,named}'],
    simulations: ['unit/daemon/world'],
  },
  membership: {
    about: 'which posts lie between a join and a leave',
    files: ['domain/registry/interval.ts', 'domain/registry/membership.ts', 'domain/reader/disposition.ts'],
    tests: ['unit/registry/*', 'unit/reader/disposition'],
    simulations: ['unit/daemon/world'],
  },
  fence: {
    about: 'that a daemon without the lease does nothing',
    files: ['services/fence.ts', 'domain/daemon/lease.ts'],
    tests: ['unit/daemon/{fence,abandoned-lease,release}'],
    simulations: ['unit/daemon/world'],
  },
  eviction: {
    about: 'when a revoked agent counts as disconnected',
    files: ['domain/daemon/sweep.ts'],
    tests: ['unit/daemon/sweep', 'unit/manager/eviction'],
    simulations: [],
  },
};

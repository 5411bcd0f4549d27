/** The code that `mutation.ts` changes. A part should run in about a quarter of an hour. */

/** Source files in which a wrong decision loses, leaks or repeats a post, and the tests that have to notice one. */
export interface Part {
  readonly about: string;
  /** Files below `src/`. */
  readonly files: readonly string[];
  /** Its own tests, as patterns below `test/` without the ending `.test.ts`. Like the simulations, they need no broker. */
  readonly tests: readonly string[];
  /** Slower tests, which get only the mutants that survive its own. */
  readonly simulations: readonly string[];
}

export const PARTS: Readonly<Record<string, Part>> = {
  acks: {
    about: "what a provider's ack settles",
    files: ['provider/engine/acks.ts', 'provider/registry/window.ts'],
    tests: ['unit/provider/{acks,store,window}'],
    simulations: ['unit/provider/model'],
  },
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
    simulations: ['provider/acceptance-in-process'],
  },
  replay: {
    about: 'what is sent again after a reconnect',
    files: ['provider/registry/replay.ts', 'provider/engine/deliveries.ts'],
    tests: ['unit/provider/{replay,pages,readiness,reaper}'],
    simulations: ['unit/provider/model'],
  },
  reaper: {
    about: 'when a silent provider and its agents count as offline',
    files: ['domain/provider/liveness.ts', 'provider/registry/sweep.ts', 'provider/registry/departures.ts'],
    tests: ['unit/provider/{reaper,rules}'],
    simulations: ['provider/acceptance-in-process'],
  },
  epochs: {
    about: 'that no sequence from before a restore names a post after it',
    files: [
      'domain/wire/epoch.ts',
      'services/nats/streams/restore-mark.ts',
      'services/requests/epoch-keys.ts',
      'client/epochs.ts',
      'client/asking/taken-replies.ts',
    ],
    tests: ['unit/nats/restore-mark', 'unit/daemon/epoch-keys', 'unit/client/{epochs,taken-replies}'],
    simulations: ['unit/client/lookups'],
  },
  'held-posts': {
    about: 'which posts the MCP server holds, shows again and confirms',
    files: [
      'connectors/mcp/post-state.ts',
      'connectors/mcp/post-record.ts',
      'connectors/mcp/holding-connection.ts',
      'connectors/mcp/confirm-posts.ts',
      'connectors/mcp/held-check.ts',
      'connectors/mcp/confirm-explicit.ts',
      'connectors/mcp/hold-reports.ts',
    ],
    tests: ['unit/mcp/{confirm-explicit,held-check,hold-reports,holds,orphans,post-record,slow-holder}'],
    simulations: [],
  },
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

/** The parts that decide what a reader remembers: across a restore of the store, and in the MCP server. */
import type { Part } from './part.ts';

export const CLIENT_PARTS: Readonly<Record<string, Part>> = {
  epochs: {
    about: 'that no sequence from before a restore names a post after it',
    files: [
      'domain/wire/epoch.ts',
      'services/nats/streams/restore-mark.ts',
      'services/daemon/rails/epoch-keys.ts',
      'client/epochs.ts',
      'client/asking/taken-replies.ts',
    ],
    tests: ['unit/nats/restore-mark', 'unit/daemon/epoch-keys', 'unit/client/{epochs,taken-replies}'],
    simulations: ['unit/client/lookups'],
  },
  'held-posts': {
    about: 'which posts the MCP server holds, shows again and confirms',
    files: [
      'connectors/mcp/held-post.ts',
      'connectors/mcp/held-check.ts',
      'connectors/mcp/confirm-explicit.ts',
      'connectors/mcp/hold-reports.ts',
    ],
    tests: ['unit/mcp/{confirm-explicit,held-check,hold-reports,holds,orphans,slow-holder}'],
    simulations: [],
  },
};

/** The worker's environment. Every limit in `src/domain/provider/limits.ts` can be set by its variable. */
export interface Env {
  readonly DB: D1Database;
  readonly NODES: DurableObjectNamespace;
  readonly [variable: `HOSTED_${string}`]: string | undefined;
}

/** Name of a node's Durable Object. Each node has exactly one. */
export const objectName = (workspace: string, node: string): string => `${workspace}:${node}`;

/** Paths of the Durable Object, which only this worker can reach. */
export const CONNECT_URL = 'https://node/connect';
export const SEND_URL = 'https://node/send';
export const REVOKE_URL = 'https://node/revoke';

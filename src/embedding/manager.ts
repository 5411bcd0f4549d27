/**
 * The entry point `plane3/manager`. It exports the complete manager (`openManager`, `bindManager`), and each of its
 * steps as a function, from which you can build a manager of your own.
 */
import '../../bin/node-version.cjs';

export type { HostEnded } from '../machines/embedding/host.machine.ts';
export * from '../manager/embed.ts';
export { agentsOf, type ManagedAgents, type Waiting } from './agents.ts';
export { bindManager } from './bind-manager.ts';
export { type Manager, type ManagerOptions, openManager } from './open-manager.ts';
export type { HostOptions } from './options.ts';
export type { OwnAgentOptions } from './own-agent.ts';

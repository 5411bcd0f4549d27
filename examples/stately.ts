/**
 * Embeds the manager and the daemon, and shows their machines with Stately's own package, `@statelyai/inspect`.
 *
 *   npx node --conditions=plane3-source examples/stately.ts <root> ws://127.0.0.1:8080
 *
 * The address is that of a WebSocket server that passes the events on to Stately's page. Before you take the package's
 * `createInspectorServer` for that, read docs/reference/inspector.md#statelys-tools.
 */
import { createWebSocketInspector } from '@statelyai/inspect';
import { openManager } from 'plane3/manager';

const [root, url] = process.argv.slice(2);
if (url === undefined) throw new Error('give the workspace, and the address of a WebSocket server');
// The default depth of 10 would cut the definitions.
const inspector = createWebSocketInspector({ url, serializationDepthLimit: 32, maxDeferredEvents: 10_000 });
const manager = await openManager({ root, daemon: true, inspect: inspector.inspect });
const { code } = await manager.run();
inspector.stop();
// An inspector that has found no server goes on dialling after its stop.
process.exit(code);

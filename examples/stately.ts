/**
 * Embeds the manager and the daemon, and shows their machines with Stately's own package, `@statelyai/inspect`.
 *
 *   node --conditions=plane3-source examples/stately.ts <root> ws://127.0.0.1:8080
 *
 * The address is that of a WebSocket server that passes the events on to Stately's page. Before you take the package's
 * `createInspectorServer` for that, read docs/reference/inspector.md#statelys-tools.
 */
import { createInspector, type StatelyInspectionEvent } from '@statelyai/inspect';
import { openManager } from 'plane3/manager';
import { WebSocket } from 'ws';

const REDIAL_MS = 1_000;
const MOST_UNSENT = 10_000;

const [root, url = ''] = process.argv.slice(2);
if (url === '') throw new Error('give the workspace, and the address of a WebSocket server');

/** The definition and the latest snapshot of each running actor: what a server needs that has missed their start. */
const running = new Map<string, string[]>();
const present = (): string[] => [...running.values()].flat();
let unsent: string[] = [];
let socket = dial();

/** The package's `createWebSocketInspector` does not dial again once an open socket has closed. */
function dial(): WebSocket {
  const next = new WebSocket(url);
  next.on('open', () => {
    for (const text of unsent.splice(0)) next.send(text);
    next.on('close', () => (unsent = present()));
  });
  // A close follows every error.
  next.on('error', () => {});
  next.on('close', () => setTimeout(() => (socket = dial()), REDIAL_MS));
  return next;
}

function send(event: StatelyInspectionEvent): void {
  const text = JSON.stringify(event);
  if (event.type === '@xstate.actor') running.set(event.sessionId, [text]);
  if (event.type === '@xstate.snapshot') {
    if (event.snapshot.status === 'active') running.get(event.sessionId)?.splice(1, 1, text);
    else running.delete(event.sessionId);
  }
  if (socket.readyState === WebSocket.OPEN) socket.send(text);
  else if (unsent.push(text) > MOST_UNSENT) unsent = present();
}

// The default depth of 10 would cut the definitions.
const inspector = createInspector({ send }, { serializationDepthLimit: 32 });
const manager = await openManager({ root, daemon: true, inspect: inspector.inspect });
const { code } = await manager.run();
// The socket, or the next dial, would keep the process alive.
process.exit(code);

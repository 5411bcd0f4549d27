/**
 * Runs in a browser, in place of Stately's page. It listens with Stately's own receiver, builds each machine from the
 * definition that it got, and looks up every state and event in that machine. The test reads `window.findings`.
 */
import { createBrowserReceiver } from '@statelyai/inspect';
import { createMachine } from 'xstate';

const findings = { faults: [], steps: [] };
Object.assign(window, { findings });
const machines = new Map();

const eventsOf = (node) => [...node.transitions.keys(), ...Object.values(node.states).flatMap(eventsOf)];
const covers = (pattern, type) => pattern === type || (pattern.endsWith('*') && type.startsWith(pattern.slice(0, -1)));

function check({ type, sessionId, sourceId, definition, snapshot, event }) {
  if (type === '@xstate.actor') {
    if (machines.has(sessionId)) throw new Error('the actor is announced twice');
    machines.set(sessionId, createMachine(JSON.parse(definition)));
  }
  const machine = machines.get(sessionId);
  if (machine === undefined) throw new Error('the actor was not announced');
  if (sourceId !== undefined && !machines.has(sourceId)) throw new Error('the sender was not announced');
  // This throws for a state that the machine lacks.
  if (snapshot?.value !== undefined) machine.resolveState({ value: snapshot.value, context: {} });
  // Stately's protocol has the empty type for a snapshot without an event.
  if (event === undefined || ['', 'xstate.init'].includes(event.type)) return;
  if (!eventsOf(machine.root).some((pattern) => covers(pattern, event.type))) throw new Error('no arrow has the event');
  if (snapshot !== undefined) findings.steps.push(`${machine.id}: ${event.type} → ${JSON.stringify(snapshot.value)}`);
}

createBrowserReceiver().subscribe((message) => {
  try {
    check(message);
  } catch (error) {
    findings.faults.push(`${error.message}: ${JSON.stringify(message).slice(0, 300)}`);
  }
});

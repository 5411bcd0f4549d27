import { defineEvents } from './define.ts';

/** Log events of the inspector, the metrics and the recordings. */
export const inspectorEvents = defineEvents({
  'machine.stepped': {
    level: 'debug',
    meaning: 'One step of one state machine: the event, the facts that followed from it, the states before and after.',
  },
  'door.opened': {
    level: 'info',
    line: '• {process}: {what} at {url}{advice}',
    meaning:
      'The page is available on this machine. The inspector also needs a token, so its line names "cotal inspect", which adds the token.',
  },
  'door.refused': {
    level: 'warn',
    line: '! {process}: no {what} on port {port} yet: {why}; trying again. Everything else works',
    meaning: 'The port is in use, or the listener was lost.',
  },
  'viewer.refused': {
    level: 'warn',
    meaning:
      'A request without the token, from another page or with another method was refused. Logged once for each reason.',
  },
  'inspector.fault': {
    level: 'error',
    line: '! the inspector or the metrics have failed: {message}. Everything else works',
    meaning: 'An internal error in the inspector. The state machines are not affected. Logged once.',
  },
  'recording.began': { level: 'info', meaning: 'Every step of every state machine is written to a file.' },
  'recording.ended': {
    level: 'warn',
    line: '! {process}: stopped recording to {file}: {why}. Everything else continues',
    meaning: 'The file cannot be written any more, or has reached its limit. What it contains can be replayed.',
  },
});

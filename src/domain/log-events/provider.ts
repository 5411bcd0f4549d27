import { defineEvents } from './define.ts';

/** Log events of the provider plane's server side. They contain only ids and numbers. */
export const providerEvents = defineEvents({
  'socket.opened': { level: 'debug', meaning: 'A node opened a socket. Nothing is registered on it yet.' },
  'socket.closed': { level: 'info', meaning: 'A socket closed. If a provider was registered on it, it goes offline.' },
  'socket.reaped': {
    level: 'warn',
    line: '! hosted: closed a connection of node {node} that was silent or unregistered for too long',
    meaning: 'A socket was silent for too long and was closed with 4001.',
  },
  'socket.overloaded': {
    level: 'warn',
    line: '! hosted: closed a connection of node {node} that sent too much',
    meaning: 'A peer sent more than its queue can hold and was closed with 1008.',
  },
  'frame.refused': {
    level: 'warn',
    line: '! hosted: refused a frame of node {node}: {code}',
    meaning: 'A frame was invalid or against the rules. Nothing was changed.',
  },
  'provider.bound': { level: 'info', meaning: 'A registration was accepted on this connection.' },
  'provider.conflicted': {
    level: 'warn',
    line: '! hosted: rejected a registration on node {node}: another instance holds the provider',
    meaning: 'Another instance serves as this provider. The peer was told how long to wait.',
  },
  'provider.superseded': { level: 'info', meaning: 'A newer connection replaced this one.' },
  'provider.offline': { level: 'info', meaning: 'The database shows the provider as offline.' },
  'provider.forgotten': {
    level: 'warn',
    line: '! hosted: closed a connection of node {node}, because the database has its provider as offline',
    meaning:
      'The database was restored under this connection. It was closed with 1012, so that its provider registers again.',
  },
  'provider.owed': {
    level: 'warn',
    line: '! hosted: cannot mark a provider of node {node} as offline yet: {reason}',
    meaning: 'The provider could not be marked as offline yet. The alarm tries again.',
  },
  'ack.dropped': {
    level: 'warn',
    line: '! hosted: ignored an acknowledgement for {agent} on node {node}: delivery {upTo} was not sent',
    meaning: 'An acknowledgement beyond everything sent was ignored.',
  },
  'cursor.stuck': {
    level: 'warn',
    line: '! hosted: {agent} on node {node} does not acknowledge delivery {seq}: {advice}',
    meaning: 'An agent of a connected provider has not acknowledged its next delivery, or was never sent it.',
  },
  'delivery.skipped': {
    level: 'warn',
    line: '! hosted: skipped deliveries {seq} to {through} of {agent}',
    meaning: 'An operator skipped these deliveries, or their node cannot pass them on.',
  },
  'replay.failed': {
    level: 'warn',
    line: '! hosted: cannot send what waits for node {node} yet: {reason}',
    meaning: 'Messages could not be read or recorded. The alarm tries again.',
  },
  'sweep.failed': {
    level: 'error',
    line: '✗ hosted: the sweep of node {node} failed: {reason}',
    meaning: 'The clean-up of the node failed. The alarm tries again.',
  },
  'storage.failed': {
    level: 'error',
    line: '✗ hosted: {reason}',
    meaning: 'The database failed or did not answer in time.',
  },
  'http.failed': {
    level: 'error',
    line: '✗ hosted: a request failed: {reason}',
    meaning: 'A request failed in an unexpected way and was answered with 500.',
  },
  'messages.removed': { level: 'info', meaning: 'Retention removed old messages, events or invocations.' },
  'object.woke': { level: 'debug', meaning: 'The node came back from hibernation or from a reset.' },
  'hosted.lines-omitted': {
    level: 'warn',
    line: '! hosted: {count} more of {kind} in the last minute',
    meaning: 'Ten lines of a kind are printed in a minute. With `COTAL_LOG_LEVEL=warn`, every event is logged.',
  },
  'hosted.restored': {
    level: 'warn',
    line: '! hosted: agents that get nothing yet: {count}, because {advice}',
    meaning: 'A restore has given new ids to the agents of a relay broker. Their messages wait until they are resumed.',
  },
  'hosted.listening': {
    level: 'info',
    line: '✓ hosted: listening on {url}',
    meaning: 'The server of the provider plane accepts connections.',
  },
});

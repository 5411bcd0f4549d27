import { defineEvents } from './define.ts';

/**
 * Log events of a provider link. They contain ids, codes and numbers; never a token, an address with one, or a body.
 */
export const linkEvents = defineEvents({
  'link.moved': { level: 'debug', meaning: 'The link changed its state.' },
  'link.ready': {
    level: 'info',
    line: '✓ provider: connected to node {node} as {provider}',
    meaning: 'The node accepted the registration on this connection.',
  },
  'link.rejected': {
    level: 'warn',
    line: '! provider: node {node} rejected the registration of {provider}: {code}',
    meaning: 'The link closes the socket and tries again after the time that the node asked for.',
  },
  'link.failed': {
    level: 'warn',
    line: '! provider: not connected to node {node}: {code}',
    meaning: 'A connection failed or ended. The link tries again by itself.',
  },
  'link.refused': {
    level: 'error',
    line: '✗ provider: refused on node {node}: {code}',
    meaning: 'The server refuses the token, or refuses to make one. The link has ended, and `message` says why.',
  },
  'link.waiting': { level: 'info', meaning: 'The link waits `waitMs` before it connects again.' },
  'link.uncertified': {
    level: 'warn',
    meaning: 'A message arrived for an agent whose cursor this connection does not have. It was not acknowledged.',
  },
  'link.gap': {
    level: 'warn',
    meaning: 'A message arrived out of order. It was not acknowledged; the link sends its inventory again.',
  },
  'link.inventory-refused': {
    level: 'warn',
    line: '! provider: node {node} does not confirm the agents of {provider} yet: {code}',
    meaning: 'An inventory was refused, or could not be made. The link tries again.',
  },
  'link.agent-refused': {
    level: 'warn',
    line: '! provider: node {node} does not let this provider serve agent {agent}: {code}',
    meaning: 'The link asks again with each inventory.',
  },
  'link.agent-certified': { level: 'debug', meaning: 'The node confirmed the cursor of an agent on this connection.' },
  'link.skipped': {
    level: 'warn',
    meaning: 'The cursor of the node is ahead of ours: messages `from` to `to` will not arrive.',
  },
  'link.unreadable': { level: 'warn', meaning: 'An invalid frame. Logged once for each kind; all are counted.' },
  'link.unasked': { level: 'warn', meaning: 'An unexpected reply. Logged once for each kind; all are counted.' },
  'link.nameless': {
    level: 'warn',
    line: '! provider: the name of the broker, {host}, does not resolve ({reason}); next try in {seconds} s',
    meaning: 'The start waits for DNS, for as long as a delivery daemon would.',
  },
  'link.bridge-waiting': {
    level: 'warn',
    meaning: 'An entry could not be stored or found in the space. It is not acknowledged, and tried again.',
  },
  'link.bridge-held-up': {
    level: 'warn',
    line: '! provider: cannot deliver messages for {agent} yet: {why}; trying again',
    meaning: 'Nothing is acknowledged meanwhile, so nothing is lost. Logged once until a message gets through.',
  },
  'link.bridge-follows': {
    level: 'info',
    line: '✓ provider: messages for {agent} now go to {member}',
    meaning: 'The agent was retired and added again; its new lifecycle gets the messages.',
  },
  'link.bridge-lost': {
    level: 'warn',
    line: '! provider: the mesh has lost {count} unacknowledged messages for {agent}; storing them again',
    meaning: 'INBOX was rebuilt or has lost its end. A message that was confirmed just then comes once more.',
  },
  'link.bridge-withdrawn': {
    level: 'warn',
    line: '! provider: withdrew messages for {agent} that the server has skipped: {count}',
    meaning: 'They are no longer pending for the local member.',
  },
  'link.health-unwritten': {
    level: 'warn',
    line: '! provider: cannot write the health file: {why}',
    meaning: 'The link continues. Logged once until the file can be written again.',
  },
  'link.bridge-unfit': {
    level: 'warn',
    line: '! provider: skipped message {seq} for {agent}, which cannot be delivered in this space: {why}',
    meaning: 'It would block all messages after it. The server records it as `delivery.skipped`.',
  },
});

import { defineEvents } from './define.ts';

/** Log events of `cotal manager`. */
export const managerEvents = defineEvents({
  'manager.nameless': {
    level: 'warn',
    line: '! manager: the name of the broker, {host}, does not resolve ({reason}); next try in {seconds} s',
    meaning: 'The start waits for DNS, at growing intervals, for at most COTAL_MANAGER_NAME_WAIT_MS.',
  },
  'manager.waiting': {
    level: 'info',
    line: '• manager: standing by, while {holder} holds the lease',
    meaning: 'Another manager serves, or a crashed one has left its lease. This one takes over when the lease ends.',
  },
  'manager.awaiting-daemon': {
    level: 'info',
    line: '• manager: waiting up to {seconds} s for a delivery daemon to answer',
    meaning: 'A manager starts only beside a daemon that serves. "cotal deliver" runs one.',
  },
  'part.restarting': {
    level: 'warn',
    line: '! {name}: starting again in {seconds} s: {message}',
    meaning: 'An embedded daemon or manager has ended for a cause that may pass.',
  },
  'manager.stop-overdue': {
    level: 'warn',
    line: '! manager: the time for a stop is over; still ending: {names}',
    meaning: 'They go on to release their leases. If the process exits first, a successor waits until those expire.',
  },
  'manager.proof': {
    level: 'info',
    meaning:
      'Whether the daemon reads the credentials that this manager writes. The manager renews them only if it does.',
  },
  'manager.not-owner': {
    level: 'warn',
    line: '! manager: does not renew the credentials of the serving daemon: {message}',
    meaning:
      'The daemon reads another workspace or secret store, as a standby does. Those of a daemon in this workspace, or in the manager’s own store, are still renewed.',
  },
  'manager.repaired': {
    level: 'info',
    line: '✓ manager: the frozen gate was {end}',
    meaning: 'An earlier manager had crashed during its registration and was proved gone.',
  },
  'manager.registered': {
    level: 'info',
    line: '• manager: start number {processEpoch} in this space; no earlier manager is connected',
    meaning: 'The credentials of earlier managers are revoked and their connections closed.',
  },
  'manager.serving': {
    level: 'info',
    line: '✓ manager: serving space {space}',
    meaning: 'The manager has the lease and answers requests.',
  },
  'agent.named-all': {
    level: 'warn',
    line: '! manager: a mention of the new agent {principal}, or a reply to its post, is addressed to every member of the channel',
    meaning: 'The name "all" stands for every member. To avoid that, retire the agent, and add it under another name.',
  },
  'manager.doubt': {
    level: 'warn',
    line: '! manager: not serving at the moment: {why}',
    meaning: 'It may have lost its lease, or cannot receive requests. It continues when this is settled.',
  },
  'manager.signalled': {
    level: 'info',
    line: '• manager: received {signal}, exiting (space {space})',
    meaning: 'Somebody asked the manager to stop.',
  },
  'manager.refused': {
    level: 'error',
    line: '✗ manager: {message}',
    meaning: 'Why the manager does not serve. Its lease was released.',
  },
  'manager.ended': { level: 'info', meaning: 'The manager has ended, and why.' },
  'manager.renewal': { level: 'info', meaning: 'One renewal of credentials has ended, and how.' },
  'manager.renewal-missed': {
    level: 'warn',
    line: '! manager: credentials not renewed ({outcome}; due: {names}): {reason}',
    meaning: 'The manager tries again, at intervals of up to a minute, before the credentials expire.',
  },
  'certificate.renewed': {
    level: 'info',
    line: "• the broker's certificate was renewed",
    meaning: 'The broker has loaded it, and shows it to new connections. Its authority and its names are the same.',
  },
  'certificate.unrenewed': {
    level: 'warn',
    line: "! the broker's certificate was not renewed: {message}",
    meaning:
      'A manager tries again every 30 s. If it cannot see or signal the broker, run "cotal up --detach" where the broker runs, as its user.',
  },
  'manager.revived': {
    level: 'info',
    line: '• manager: signed expired credentials again: {names}',
    meaning: 'No daemon could have started with them, and the manager waits for one.',
  },
  'manager.resumed': {
    level: 'info',
    line: '✓ manager: finished the retirement of {principal}',
    meaning: 'Somebody had begun it and left it, such as a process that crashed.',
  },
  'manager.not-resumed': {
    level: 'warn',
    line: '! manager: cannot find or finish interrupted retirements: {message}',
    meaning: 'The manager tries again, at intervals of up to a minute.',
  },
  'manager.signals': {
    level: 'warn',
    line: '! manager: {signal} stops it, but this program {finding}. Pass "signals: false" to openManager, and call stop() last',
    meaning: 'The option was left out, so manager and daemon stop while the program may still need them.',
  },
  'store.tight': {
    level: 'warn',
    line: '! manager: {message}; see "cotal usage"',
    meaning: 'The store is near or at its limit. Reading, confirming, leaving, retiring and purging keep working.',
  },
  'store.roomy': { level: 'info', line: '✓ manager: {message}', meaning: 'The store is no longer near its limit.' },
  'history.aged': {
    level: 'info',
    line: '✓ manager: --retain removed {count} posts from the history, up to #{upTo}: they were stored before {before}',
    meaning: 'Members still get those that are pending for them.',
  },
  'store.unlimited': {
    level: 'warn',
    line: '! manager: cannot adjust the limit of the store, so the last one stays: {message}',
    meaning: 'The store could not be measured, limited or aged. The manager tries again every second.',
  },
  'manager.asked': { level: 'info', meaning: 'A request to the manager was answered.' },
  'manager.rail-fault': { level: 'error', meaning: 'A request could not be answered because of an internal error.' },
  'manager.session-kept': {
    level: 'warn',
    line: '! manager: cannot verify that session {session} is gone ({reason}); its row is kept',
    meaning: 'The next registration checks it again.',
  },
});

import { defineEvents } from './define.ts';

/** Log events of the delivery daemon. Prefixes: ✗ fatal, ! warning, • note, ✓ good news. */
export const deliveryEvents = defineEvents({
  'broker.gone': {
    level: 'error',
    line: '✗ delivery: broker connection unavailable (broker unreachable), exiting (coupled to the broker)',
    meaning: 'The broker was unreachable for the whole window, not counting time when this process did not run.',
  },
  'broker.past-backstop': {
    level: 'error',
    line: '✗ delivery: broker connection unavailable past backstop (broker unreachable), exiting (coupled to the broker)',
    meaning: 'The broker was unreachable for the whole backstop, in wall-clock time.',
  },
  'credential.expired': {
    level: 'warn',
    line: '! delivery: credential expired, awaiting proved renewal',
    meaning: 'The broker no longer accepts the credential. The daemon waits for one that the broker accepts.',
  },
  'credential.lapsed': {
    level: 'error',
    line: '✗ delivery: credential expired without renewal',
    meaning: 'The credential was not renewed before the backstop.',
  },
  'credential.adopted': {
    level: 'info',
    line: '• delivery: renewed credential adopted ({fingerprint})',
    meaning: 'The broker accepted the renewed credential. The daemon reconnects with it.',
  },
  'credential.not-renewed': {
    level: 'warn',
    line: '! delivery: credential not renewed: {why}',
    meaning:
      'After 75 % of its life, or after its end, there was no renewed credential that the broker accepts. The daemon keeps looking, at growing intervals.',
  },
  'credential.not-dialled': {
    level: 'warn',
    meaning: 'The broker accepts the renewed credential, but the daemon could not reconnect with it. It tries again.',
  },
  'start.nameless': {
    level: 'warn',
    line: '! delivery: the name of the broker, {host}, does not resolve ({reason}); next try in {seconds} s',
    meaning: 'The start waits for DNS, at growing intervals, for at most COTAL_DELIVERY_NAME_WAIT_MS.',
  },
  'daemon.signalled': {
    level: 'info',
    line: '• delivery: received {signal}, exiting (space {space}, shard 0)',
    meaning: 'Somebody asked the daemon to stop. A SIGKILL leaves no line.',
  },
  'stores.unopened': {
    level: 'warn',
    line: '! delivery: cannot open its stores ({why}); until it can, no post is fanned out',
    meaning:
      'The store does not answer, or denies something. The daemon keeps trying. If a permission is missing, run "cotal down delivery" and "cotal up --detach": this issues the credential again.',
  },
  'fanout.remade': {
    level: 'warn',
    line: '! delivery: the consumer "fanout" was missing; it was created again, starting at post {position}',
    meaning: 'Somebody deleted the consumer of the writer. Posts may be fanned out again; members get them only once.',
  },
  'fanout.holding': {
    level: 'warn',
    line: '! delivery: cannot store pending entries ({why}), attempt {failures}; posts wait in the meantime',
    meaning: 'The broker refuses the writes or does not answer. No post is acknowledged, so none is lost.',
  },
  'fanout.reopening': { level: 'info', meaning: 'The pull of posts ended and is opened again.' },
  'posts.skipped': {
    level: 'error',
    line: '✗ delivery: {count} posts from {from} to {to} were discarded by retention before they were fanned out; subjects at their limit: {subjects}',
    meaning:
      'A sender got a whole --history ahead of the daemon while no manager kept its posts. "cotal status" and "cotal doctor" keep reporting the loss. Not counted are posts that a daemon had received but not fanned out when it ended, at most 1,000: the broker does not say whether they were fanned out.',
  },
  'post.poison': {
    level: 'warn',
    line: '! delivery: message {seq} of {sender} is not a valid post and reaches nobody ({reason}); repeats are only counted',
    meaning:
      'A message on a channel subject is not a valid post. `cotal doctor` counts them for each sender and mistake.',
  },
  'post.oversize': {
    level: 'warn',
    line: '! delivery: post {seq} of {sender} on {channel} was not fanned out: with its envelope it has {bytes} bytes, more than max_payload ({limit})',
    meaning: 'Only agents that were subscribed at the time received the post.',
  },
  'outcomes.unkept': {
    level: 'warn',
    line: '! delivery: job {seq} of {member} on {channel} goes on, but {reason}',
    meaning: 'Logged once for each job. `cotal doctor` names its request. What was kept before stays.',
  },
  'quota.reached': {
    level: 'warn',
    line: '! delivery: {member} misses posts: it is at its quota of {quota} pending posts, and {count} are from {filledBy}',
    meaning: 'Senders that have little pending for the member still reach it. Logged once a minute for each member.',
  },
  'copy.refused': {
    level: 'warn',
    meaning: 'The broker refused the entry of one member. The entries of the others are stored.',
  },
  'entry.foreign': {
    level: 'warn',
    line: '! delivery: removed a message from {store} that the daemon did not write ({why}); further ones are only counted',
    meaning: 'Somebody redirected a message or reply to a subject of the store.',
  },
  'copies.damaged': {
    level: 'warn',
    line: '! delivery: the broker cannot read a copy for {member}; its pending posts are handed off again',
    meaning: 'A file of the stream DLV is damaged. Check the disk. The member may get posts twice or out of order.',
  },
  'copies.passed-over': {
    level: 'warn',
    line: '! delivery: the consumer of {member} had skipped {count} copies; handed off again: {again}',
    meaning:
      'The broker lost the end of a stream (full disk, crashed machine) and reused its sequence numbers, or its clock was set back while copies were unconfirmed. Nothing is lost; the member may get a copy twice, with the same id.',
  },
  'inbox.end-lost': {
    level: 'warn',
    line: '! delivery: INBOX has lost its end (sequences {from} to {to}): pending and parked posts may be lost, and so may the next new posts. Restart the mesh now with "cotal down" and "cotal up --detach", and check the disk. Once the members have read their pending posts, look for missed ones with "cotal history CHANNEL --as NAME", and have them sent again',
    meaning:
      'The broker has given new entries sequences that it had used before, for example after it cut off a damaged file. The daemon keeps serving. The numbers are sequences of INBOX, not the numbers of posts.',
  },
  'lane.mark-ahead': {
    level: 'warn',
    line: '! delivery: entries of {member} from {seq} on are below its mark although they are newer; they are handed off',
    meaning:
      'The broker lost the end of INBOX (full disk, crashed machine, restored backup) and reused its sequence numbers. Everything that it still has is delivered.',
  },
  'lane.given-up': {
    level: 'warn',
    line: '! delivery: no permissions (ACL row) found for {member} after {attempts} attempts; its entries are kept until there are some',
    meaning: 'A missing row does not prove that the agent is gone.',
  },
  'lane.withheld': {
    level: 'warn',
    line: '! delivery: the membership row of {member} on {channel} cannot be read, or is older than its entries; they are kept and wait for the row',
    meaning:
      'Somebody wrote something into the row that is no membership, or the bucket was restored. Other channels of the member are not affected.',
  },
  'entries.over-purged': {
    level: 'error',
    line: '✗ delivery: a purge removed {count} entries of {member}, but only {expected} were expected',
    meaning:
      'Pending posts may be lost; the history of their channel may still have them. This is a fault of plane3 or of the broker: report it.',
  },
  'lane.removal-given-up': {
    level: 'warn',
    line: '! delivery: cannot remove the entries of {member}; the next start tries again',
    meaning: 'The broker refused the removal ten times.',
  },
  'lane.refused-store': {
    level: 'warn',
    meaning: 'The broker refused a hand-off. It is repeated, at growing intervals, until it succeeds.',
  },
  'entry.bodiless': {
    level: 'error',
    line: '! delivery: the post of pending entry {seq} is gone from the store and from the history, and cannot be delivered',
    meaning: 'The body of a large post was damaged or removed. The entry is removed.',
  },
  'entry.oversize': {
    level: 'warn',
    line: '! delivery: removed an entry of {member}: its copy would have {bytes} bytes, more than max_payload ({limit})',
    meaning: 'max_payload was lowered after the entry was stored.',
  },
  'confirmations.lost': {
    level: 'warn',
    line: '! delivery: not ready, because it does not receive the confirmations of members ({why})',
    meaning: 'The subscription to confirmations was refused or ended. It is repeated, and the store is read again.',
  },
  'rails.lost': {
    level: 'warn',
    line: '! delivery: not ready, because it does not receive requests ({why})',
    meaning: 'The subscription to requests was refused or ended. It is repeated.',
  },
  'copies.terminated': { level: 'info', meaning: 'A member terminated a copy. This counts as confirmed.' },
  'membership.lost-to-retention': {
    level: 'warn',
    line: '! delivery: {key} is not durable: posts after {joinCursor} were discarded before they were fanned out (oldest left: {first})',
    meaning:
      'The limit of the channel (--history) is too low for the time between the join and its catch-up. Join again.',
  },
  'lease.waiting': {
    level: 'info',
    line: '• delivery: standing by, the lease is held by {holder}',
    meaning: 'A daemon started with --standby waits for the lease.',
  },
  'daemon.fault': {
    level: 'error',
    line: '✗ delivery: {effect} failed: {stack}',
    meaning:
      'An internal error, with its stack trace. The work is tried again, or the daemon releases the lease and exits.',
  },
  'connection.fault': {
    level: 'error',
    line: '✗ {connection}: a message from the broker could not be handled: {stack}',
    meaning:
      'An internal error in a daemon, manager or client, with its stack trace. Later messages are still handled.',
  },
  'daemon.refused': {
    level: 'error',
    line: '✗ delivery: {message}',
    meaning: 'Why the daemon does not serve. Its lease, if it had it, was released.',
  },
  'daemon.ended': { level: 'info', meaning: 'The daemon has ended, and why.' },
  'daemon.starting': {
    level: 'info',
    line: '• delivery: starting (space {space})',
    meaning: 'The daemon connects to the broker, and claims the lease.',
  },
  'daemon.leased': {
    level: 'info',
    line: '• delivery: in charge of space {space}; reading what is pending',
    meaning: 'The daemon holds the lease.',
  },
  'daemon.serving': {
    level: 'info',
    line: '✓ delivery: serving space {space}',
    meaning: 'The daemon has started, taken over, or resumed.',
  },
  'daemon.broker-lost': {
    level: 'warn',
    line: '! delivery: lost the broker; reconnecting',
    meaning: 'Nothing is delivered meanwhile, and nothing pending is lost.',
  },
  'daemon.broker-back': {
    level: 'info',
    line: '• delivery: the broker is back',
    meaning: 'The daemon serves again once it is sure of its lease.',
  },
  'daemon.quiesced': {
    level: 'warn',
    line: '• delivery: not serving at the moment: {why}',
    meaning: 'The daemon may have lost its lease. It serves nobody until this is settled.',
  },
  'daemon.started': { level: 'info', meaning: 'The daemon has finished starting.' },
  'liveness.lost': {
    level: 'warn',
    meaning: 'The daemon cannot answer whether it is serving. Delivery is not affected.',
  },
  'timers.down': {
    level: 'warn',
    line: '! delivery: the timer writer has stopped ({why}), next try at {nextTry}; new workflow timers wait until then',
    meaning: 'Timers that are already set still fire. Delivery is not affected.',
  },
  'timers.running-again': {
    level: 'info',
    line: '✓ delivery: timer writer running again',
    meaning: 'Timers that were requested in the meantime are set now.',
  },
  'timer.refused': {
    level: 'warn',
    line: '! delivery: refused the timer request {subject}: {reason}',
    meaning: 'The request is terminated. No timer is set for it.',
  },
  'rail.fault': { level: 'error', meaning: 'A request could not be answered because of an internal error.' },
  'rail.dropped': {
    level: 'warn',
    meaning: 'A request was ignored because its reply subject is outside its own subtree.',
  },
});

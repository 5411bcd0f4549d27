import { defineEvents } from './define.ts';

/** Log events of an agent's client. */
export const clientEvents = defineEvents({
  'client.plane-not-ready': {
    level: 'warn',
    line: '! client: no delivery daemon is ready in space {space} at the moment (its lease is {condition}). Posts for {durable} stay pending, and arrive by themselves once a daemon is ready. If another plane serves this space instead, reconnect to that one: it re-binds the durable there',
    meaning: 'The agent is connected to a plane where no delivery daemon is ready. Its posts stay pending.',
  },
  'client.unestablished': {
    level: 'warn',
    line: '! client: joined {channel} live, durable backstop unestablished: {reason}',
    meaning:
      'The agent gets posts only while it is subscribed. The client keeps asking until the membership is durable.',
  },
  'client.durable': {
    level: 'info',
    line: '✓ client: joined {channel} (durable, generation {generation})',
    meaning: 'From now on, posts stay pending until the agent has confirmed them.',
  },
  'client.left': { level: 'info', meaning: 'A channel was left, and why.' },
  'client.foreign-copy': {
    level: 'warn',
    line: '! client: discarded a message from {durable} that is not a copy for this member ({why}); further ones are only counted',
    meaning: 'Somebody redirected a message to the subject of the inbox. The agent never sees it.',
  },
  'client.ack-denied': {
    level: 'error',
    line: '✗ client: the broker denied the acknowledgement {subject}; further ones are only counted',
    meaning: 'The credential lacks a permission. Posts stay pending, and delivery stops once the window is full.',
  },
  'client.durable-missing': {
    level: 'warn',
    line: '! client: cannot read from {durable} ({reason}); waiting until it is back. Check the mesh with "cotal doctor"',
    meaning: 'The consumer of the agent or its stream was lost. The reader goes on once it has been created again.',
  },
  'client.poison-post': {
    level: 'warn',
    meaning: 'A message on a channel is not a valid post. Further ones are only counted.',
  },
  'client.live-dropped': {
    level: 'warn',
    line: '! client: dropped the oldest {count} live posts, because nobody reads the inbox',
    meaning: 'Live delivery is at-most-once. Posts on durable channels are still pending.',
  },
  'client.unconfirmed-replies': {
    level: 'warn',
    line: '! client: {count} replies that ask has returned may stay pending: {reason}',
    meaning: 'The client was closed before the daemon had confirmed them. A reader of the agent gets them again.',
  },
  'client.work-failed': {
    level: 'warn',
    line: '! client: attempt {attempt} at {channel} #{seq} failed ({reason}); next run in {waitMs} ms',
    meaning: 'A handler of `work()` has thrown or timed out. The reason is the message of its error.',
  },
  'client.work-deferred': {
    level: 'warn',
    line: '! client: {channel} #{seq} is put off ({reason}); next run in {waitMs} ms',
    meaning: 'A handler of `work()` has thrown a `NotNowError`. At most ten of these are logged in a minute.',
  },
  'client.work-parked': {
    level: 'error',
    line: '✗ client: {channel} #{seq} is parked: {reason}; see "cotal parked"',
    meaning: '`work()` has set a post aside. It stays until it is retried or dropped.',
  },
  'client.work-paused': {
    level: 'warn',
    line: '! client: {streak} posts in a row have failed; pausing for {waitMs} ms',
    meaning: 'The fault is hardly that of the posts, so `work()` slows down until a run succeeds.',
  },
  'client.work-restarted': {
    level: 'warn',
    line: '! client: {count} workers in a row have stopped during a run of {channel} #{seq}, or just after it; next run in {waitMs} ms. If the job restarts its own worker, set drainMs so that its run can finish, and maxDeliveries to park it if it never succeeds',
    meaning:
      'Each worker counts attempts anew, so the client keeps a growing gap between their runs of the job. While the job waits, later jobs overtake it. At most ten of these are logged in a minute.',
  },
  'client.work-waits': {
    level: 'warn',
    line: '! client: {channel} #{seq} waits: {reason}',
    meaning: '`work()` keeps the post and the result of its handler, and asks the mesh again every second.',
  },
  'client.work-stalled': {
    level: 'error',
    line: '✗ client: {channel} #{seq} has stood still for a minute: {reason}',
    meaning: 'A worker cannot settle the post, and keeps trying. It reports that, so `cotal status` names it.',
  },
  'client.work-stuck': {
    level: 'warn',
    line: '! client: the handler of {channel} #{seq} ignores its signal; it keeps its slot until it returns',
    meaning: 'A handler goes on after its time-out or a cancel. Pass its signal to whatever it waits for.',
  },
  'client.work-unanswered': {
    level: 'warn',
    line: '! client: {channel} #{seq} is done, but not answered: {reason}',
    meaning: 'No reply can reach the sender. The result of the handler is dropped, and the post is confirmed.',
  },
  'client.ignored': {
    level: 'warn',
    line: '! client: {call} ignores {what}',
    meaning: 'The program has passed something that has no effect. The same warning is not repeated.',
  },
  'client.lines-omitted': {
    level: 'warn',
    line: '! client: {count} more events {kind} in the last minute were not logged',
    meaning: 'Only ten events of this kind are logged in a minute.',
  },
  'client.closed': { level: 'error', meaning: 'The connection was closed for good, and why.' },
});

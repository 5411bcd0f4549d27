/**
 * Decisions about the context of each machine: `shown` fields are listed in `src/domain/inspector/fields.ts`, the others stay hidden for the
 * given reason. A test fails if a machine or a field has no decision, or if a decision is about a field that no longer
 * exists. So every new machine is reviewed before anybody can look into it.
 */
export interface ContextReview {
  readonly shown: readonly string[];
  /** Hidden fields, each with the reason. */
  readonly hidden?: Readonly<Record<string, string>>;
}

const railed = ['rail', 'wait'] as const;
const placed = ['endpoint', 'instance', ...railed, 'batch'] as const;
const ended = ['end', 'reason'] as const;
const holds = 'identifies credentials, and is not needed to review the machine';
const freezes = 'allows whoever knows it to lift the freeze';

export const contextReviews: Readonly<Record<string, ContextReview>> = {
  // Delivery.
  system: { shown: ['daemon', 'brokerWatch', 'credential', 'connection', 'end', 'message'] },
  daemon: { shown: ['lease', 'reader', 'end', 'message', 'nameWaitMs', 'nameless', 'namelessSince', 'why'] },
  'broker-watch': { shown: ['connection', 'windowMs', 'backstopMs', 'since', 'windowWaitMs', 'backstopWaitMs'] },
  credential: {
    shown: ['connection', 'backstopMs', 'failures', 'waitMs', 'since', 'backstopWaitMs', 'asked', 'later'],
  },
  lease: { shown: ['holder', 'incarnation', 'standby', 'revision', 'waitsFor', 'misses'] },
  fanout: { shown: ['waiting', 'failures', 'posts'] },
  reader: { shown: ['laneLimit', 'workLimit', 'lane', 'scan', 'lanes', 'working', 'waiting', 'started', 'failures'] },
  'hand-off': { shown: ['areCopiesDue', 'areRemovalsDue'] },
  job: { shown: [] },
  member: { shown: ['isInDoubt', 'isRemoving'] },
  scan: { shown: ['room', 'round', 'later'] },
  lane: { shown: ['member', 'retries', 'backOffMs', 'backOffLimitMs', 'attempts', 'failures'] },
  'job-watch': { shown: [] },
  rails: { shown: ['failures'] },
  registry: { shown: ['rows', 'started', 'failures'] },
  membership: { shown: ['key', 'asks', 'handled', 'generation', 'joinCursor', 'failures'] },
  'timer-writer': { shown: ['failures'] },
  door: { shown: ['port', 'backOffMs', 'backOffLimitMs', 'failures', 'why'] },

  // Embedding.
  host: {
    shown: ['running', 'restarts', 'serving', 'standsBy', 'calls', 'failed', 'signal', 'end', 'message', 'help'],
  },
  'invoked-daemon': { shown: ['end', 'message'] },
  part: { shown: ['name', 'restarts', 'failures', 'unclear', 'end', 'message', 'help'] },

  // Launcher and stop.
  launcher: {
    shown: [
      ...['isForeground', 'standby', 'children', 'retryMs', 'brokerPid', 'standing', 'ours', 'targets'],
      ...['end', 'message', 'help'],
    ],
  },
  child: { shown: ['name', 'pid', 'isOwn', 'code', 'signal', 'waitMs'] },
  stop: { shown: ['target', 'pid', 'start', 'end', 'message'] },
  restore: { shown: ['streams', 'reason'] },
  preload: { shown: ['reason'] },
  'store-check': { shown: ['reason'] },
  adoption: { shown: ['state', 'reason'] },
  replacement: { shown: ['isDue', 'reason'] },
  rebuild: { shown: ['lost', 'reason'] },

  // Manager.
  manager: {
    shown: [
      ...['lease', 'proof', 'repair', 'registration', 'renewal', 'mayRenew', 'processEpoch', 'tasks'],
      ...['end', 'message'],
    ],
  },
  'name-wait': { shown: ['nameWaitMs', 'nameless', 'namelessSince'] },
  'rail-wait': {
    shown: [
      ...['rail', 'op', 'waitMs', 'firstGapMs', 'gapLimitMs', 'gapFloorMs', 'attemptMs', 'attempts', 'since', 'leftMs'],
      ...['why', 'outcome'],
    ],
    hidden: { args: 'arguments of any request' },
  },
  certificate: { shown: ['fingerprint', 'isShown', 'why'] },
  resumption: { shown: ['agents', 'failures'] },
  'store-limit': { shown: ['level', 'isTight', 'why'] },
  'store-proof': {
    shown: [...railed, 'answer', 'outcome'],
    hidden: { challenge: 'whoever knows it could answer for the store' },
  },
  family: {
    shown: [...placed, 'opId', 'holders', 'requests', ...ended],
    hidden: { freezeToken: freezes, credentials: holds },
  },
  eviction: {
    shown: [...placed, 'opId', 'holders', 'revision', 'remaining', 'verified', 'requests', 'judged', ...ended],
    hidden: { freezeToken: freezes },
  },
  'gate-repair': { shown: [...placed, 'revision', 'opId', 'holder', 'landed', 'holders', 'requests', ...ended] },
  registration: {
    shown: [
      ...placed,
      ...['opId', 'by', 'incarnation', 'windowMs', 'revision', 'generation', 'processEpoch', 'holders', 'requests'],
      ...ended,
    ],
  },
  retirement: {
    shown: [
      ...railed,
      ...['batch', 'principal', 'opId', 'by', 'uid', 'revision', 'durables', 'memberships', 'marks'],
      ...ended,
    ],
    hidden: { freezeToken: freezes },
  },
  attach: {
    shown: [...railed, 'principal', ...ended],
    hidden: { session: 'text of a client; the principal says which session it is', credentialId: holds },
  },
  renewal: {
    shown: [...railed, ...['retryMs', 'outcome', 'names', 'fingerprint', 'reason', 'waitMs', 'offered', 'passes']],
  },

  // Client and provider plane.
  client: { shown: ['channels', 'closed', 'isPatient', 'hasReading'] },
  connection: { shown: ['isRefusedAgain'] },
  posting: { shown: [] },
  'room-wait': { shown: ['limit', 'awaited', 'isOverdue'] },
  'reconnect-wait': { shown: [] },
  'work-pool': {
    shown: ['concurrency', 'drainMs', 'limit', 'untilEmpty', 'attempts', 'graceMs', 'backOffMs', 'pauseMs', 'workers'],
  },
  intake: { shown: ['remaining', 'streak', 'gap', 'untilPage', 'isOverdue', 'isStopping'] },
  worker: {
    shown: [
      ...['attempts', 'graceMs', 'backOffMs', 'pauseMs'],
      'isLastChance',
      ...['failures', 'retries', 'streak', 'isSibling', 'cause', 'delayMs', 'isClosing', 'isDraining', 'isStopping'],
    ],
  },
  reading: { shown: ['connected', 'follow', 'failures', 'why'] },
  demand: { shown: ['promisedAt'] },
  'durable-membership': { shown: ['channel', 'backstop', 'asked', 'failures', 'why', 'dropped'] },
  'inbox-call': { shown: ['explicit'] },
  'work-stop': { shown: ['drainMs'] },
  'history-follow': { shown: [] },
  listener: { shown: ['hasListened', 'isOffered'] },
  session: { shown: ['wakes', 'conversation', 'turn', 'isFailing', 'isDue', 'end', 'exitCode'] },
  question: { shown: ['named', 'waitMs', 'outcome'] },
  'provider-link': {
    shown: ['failures', 'unauthorized', 'end', 'failure', 'guidanceMs', 'waitMs'],
    hidden: { tokenRereads: 'only a limit, but no field with "token" in its name is shown' },
  },
  'bridge-rounds': { shown: ['waitMs', 'why', 'isStopping'] },
  'provider-socket': {
    shown: ['connection', 'workspace', 'node', 'openedAt', 'bounds', 'unboundSince', 'registerAskedAt', 'provider'],
  },
  'provider-agent': { shown: ['base', 'sent'] },
  reaper: { shown: ['leastMs', 'againMs', 'dueAt'] },
  'repair-run': { shown: ['step', 'end', 'rows', 'refusal', 'message'] },
};

/**
 * Plausible faults for `promises.ts`: at least one for each bold guarantee, one at each way out of the daemon, and several in
 * jobs and reading. A wrong condition in a part of `mutation.ts` does not belong here.
 */
import type { Edit } from './plant.ts';

export interface Fault extends Edit {
  readonly what: string;
  /** Its bold words in `docs/guarantees.md`. */
  readonly guarantee: string;
  /** Words of the row in `docs/reference/specification.md` whose tests have to notice. */
  readonly row: string;
}

const TAKEN_BACK = { guarantee: 'Nobody reads what they may not', row: 'removes the affected pending and parked' };
const WAY_OUT = { guarantee: 'Nobody reads what they may not', row: 'The daemon gives an agent only posts' };
const PARKING = { guarantee: 'Every member gets every post', row: 'A job stays pending or parked' };
const CHILDREN = { guarantee: 'Every member gets every post', row: 'kept while all its ancestor jobs' };
const READING = { guarantee: 'Every member gets every post', row: 'ends only when no further post is waiting' };

export const FAULTS: Readonly<Record<string, Fault>> = {
  loss: {
    what: 'a new daemon leaves out the posts that were not yet handed off',
    guarantee: 'Every member gets every post',
    row: 'each member gets each post at least once',
    file: 'src/services/reader/recovery/lane-work.ts',
    original: 'backlog.more || plan.waiting.length > 0',
    mutated: 'plan.waiting.length > 0',
  },
  'late-part': {
    what: "a page's next part starts one message late",
    guarantee: 'Every member gets every post',
    row: 'each member gets each post at least once',
    file: 'src/services/nats/streams/direct-get.ts',
    original: 'seq: last.seq + 1',
    mutated: 'seq: last.seq + 2',
  },
  'at-most-once': {
    what: 'a copy that was read but not confirmed never comes again',
    guarantee: 'A post can come twice',
    row: 'An entry stays pending until the member confirms',
    file: 'src/client/reading/copies.ts',
    original: "delayMs === 0 ? '-NAK'",
    mutated: "delayMs === 0 ? '+TERM'",
  },
  'late-class': {
    what: 'the class at the time of the fan-out decides',
    guarantee: 'Who gets a post is decided when it is made',
    row: 'whether the channel was durable or live',
    file: 'src/domain/writer/routing.ts',
    original: 'this.classOf(message.channel, seq)',
    mutated: 'this.classOf(message.channel)',
  },
  order: {
    what: 'a step stores the newest copy first',
    guarantee: 'The posts of a durable channel come in order',
    row: 'The posts of a durable channel come in order',
    file: 'src/services/reader/hand-off/hand-off.ts',
    original: 'release.push(released)',
    mutated: 'release.unshift(released)',
  },
  id: {
    what: "the broker's message id depends on the whole post",
    guarantee: 'A post with an id is idempotent',
    row: 'A post that is sent twice with one id',
    file: 'src/client/posting/posting.ts',
    original: '.update(key)',
    mutated: '.update(data)',
  },
  'early-timer': {
    what: 'a deadline is rounded down to its second',
    guarantee: 'A timer fires once and never early',
    row: 'A timer fires once and never early',
    file: 'src/domain/timers/timers.ts',
    original: '(deadline).toISOString()}`;',
    mutated: '(deadline - (deadline % 1000)).toISOString()}`;',
  },
  'second-timer': {
    what: 'a repeated request arms a timer that has fired',
    guarantee: 'A timer fires once and never early',
    row: 'A timer fires once and never early',
    file: 'src/domain/timers/timers.ts',
    original: 'timer.generation >= generation',
    mutated: 'timer.generation >= generation + (isNewerArmed ? 0 : 1)',
  },
  'kept-copy': {
    what: 'a review leaves the copies that a narrower grant forbids',
    ...TAKEN_BACK,
    file: 'src/services/reader/review/review.ts',
    original: 'access.mustTakeBack(postRefOf(copy))',
    mutated: 'false',
  },
  'kept-parked': {
    what: 'only a leave takes parked posts back',
    ...TAKEN_BACK,
    file: 'src/services/reader/parking/withdraw-parked.ts',
    original: ' && !access.mustTakeBack(group)',
    mutated: '',
  },
  'kept-outcome': {
    what: "only a leave takes a child's outcome back",
    ...TAKEN_BACK,
    file: 'src/services/children/withdraw-outcomes.ts',
    original: ' || access.mustTakeBack(entry)',
    mutated: '',
  },
  unreadable: {
    what: 'a membership that cannot be read counts as open',
    ...WAY_OUT,
    file: 'src/services/reader/access/access.ts',
    original: "this.#verdict(entry) !== 'release'",
    mutated: "!['release', 'withhold'].includes(this.#verdict(entry))",
  },
  'hand-off': {
    what: 'a step also releases refused entries',
    guarantee: 'Nobody reads what they may not',
    row: 'Before making a copy, the daemon checks',
    file: 'src/services/reader/hand-off/hand-off.ts',
    original: 'access.release(held)',
    mutated: 'held.entry && access.mustTakeBack(held.entry) ? held : access.release(held)',
  },
  repair: {
    what: 'a copy that was passed over is replaced unchecked',
    ...WAY_OUT,
    file: 'src/services/reader/recovery/passed-over.ts',
    original: 'access.releaseAgain(each, passed) ?? []',
    mutated: 'each',
  },
  retry: {
    what: 'a parked post is retried as a mention, which needs no membership',
    ...WAY_OUT,
    file: 'src/services/requests/jobs/parking.ts',
    original: 'const { entry, post } = found;',
    mutated: "const { post } = found, entry = { ...found.entry, generation: 0, reason: 'live-mention' };",
  },
  peek: {
    what: 'a look shows a forbidden post',
    ...WAY_OUT,
    file: 'src/services/requests/backlog/peek.ts',
    original: 'access.release(held)',
    mutated: 'held',
  },
  addressed: {
    what: 'the addressed posts include a forbidden one',
    ...WAY_OUT,
    file: 'src/services/requests/backlog/peek-addressed.ts',
    original: 'const released = access.release(held);',
    mutated: 'const released = held;',
  },
  parked: {
    what: 'the list of parked posts has a forbidden one',
    ...WAY_OUT,
    file: 'src/services/requests/jobs/parking.ts',
    original: 'access.release(post) ?? []',
    mutated: 'post',
  },
  'pending-thread': {
    what: 'a search gives out a pending post unchecked',
    ...WAY_OUT,
    file: 'src/services/requests/history/thread.ts',
    original: 'access.release(each)',
    mutated: 'each',
  },
  outcome: {
    what: "a search gives out a child's kept outcome unchecked",
    ...WAY_OUT,
    file: 'src/services/requests/history/thread.ts',
    original: 'access.release(each)',
    mutated: 'keptAt.has(each.entry.seq) ? each : access.release(each)',
  },
  thread: {
    what: 'a search of the history needs no grant',
    ...WAY_OUT,
    file: 'src/services/requests/history/thread.ts',
    original: 'viewOf(ports.index, lifecycle, args.channel, true)',
    mutated: 'args.pending ? viewOf(ports.index, lifecycle, args.channel, true) : { channel: args.channel, floor: 0 }',
  },
  history: {
    what: 'the history goes by the credential, and ignores a narrower grant',
    guarantee: 'Nobody reads what they may not',
    row: 'The grant alone decides which history',
    file: 'src/services/requests/handlers/history.ts',
    original: 'readHistory(ports, scopeOf(ports.index, lifecycle, args)',
    mutated:
      'readHistory(ports, scopeOf(ports.index, { ...lifecycle, acl: { ...lifecycle.acl, allow: lifecycle.acl.issued } }, args)',
  },
  'others-direct': {
    what: "the history of another agent's direct channel has the posts of all senders",
    ...WAY_OUT,
    file: 'src/services/reader/access/history-view.ts',
    original: '{ channel, floor, sender: principal }',
    mutated: '{ channel, floor }',
  },
  'old-access': {
    what: 'a step judges by the rows that an earlier step has read',
    ...WAY_OUT,
    file: 'src/services/reader/hand-off/hand-off.ts',
    original: 'await Access.read(this.#ports.rows, state.member, posts)',
    mutated:
      'state.access?.generations.has(posts[0]?.channel) ? state.access : (state.access = await Access.read(this.#ports.rows, state.member, posts))',
  },
  'old-rows': {
    what: 'cached rows are kept under a new version of their bucket',
    guarantee: 'Nobody reads what they may not',
    row: 'uses a cached row only',
    file: 'src/services/nats/streams/kept-lasts.ts',
    original: '{ version, found: new Map() }',
    mutated: '{ version, found: kept.found }',
  },
  'job-parts': {
    what: "the operator's search for a job gives the parts of its posts",
    ...WAY_OUT,
    file: 'src/services/requests/jobs/job-search.ts',
    original: 'parts: []',
    mutated: 'parts: message.parts',
  },
  'unanswered-retry': {
    what: 'a retry takes an unanswered write as stored',
    ...PARKING,
    file: 'src/services/requests/jobs/parking.ts',
    original: 'await ports.entryWriter.storeAll([retried])',
    mutated:
      "await ports.entryWriter.storeAll([retried]).then((outcome) => (outcome.kind === 'silent' ? { kind: 'stored' } : outcome))",
  },
  'unanswered-park': {
    what: 'a park takes an unanswered write as stored',
    ...PARKING,
    file: 'src/services/requests/jobs/parking.ts',
    original: 'parkedId(copy) })',
    mutated: "parkedId(copy) }).then((outcome) => (outcome.kind === 'silent' ? { kind: 'stored' } : outcome))",
  },
  'parked-cancel': {
    what: 'a cancel is answered although the removal of the parked job was not',
    ...PARKING,
    file: 'src/services/requests/jobs/post-states.ts',
    original: ".kind !== 'removed') throw new Silence()",
    mutated: ".kind !== 'removed') continue",
  },
  'parked-parent': {
    what: 'a parked parent counts as ended',
    ...CHILDREN,
    file: 'src/services/requests/jobs/orphans.ts',
    original: 'record.find({ member, channel, seqs }, () => true)',
    mutated: "record.find({ member, channel, seqs }, () => true, ['pending'])",
  },
  'silent-sweep': {
    what: 'the sweep takes jobs as ended if the broker does not say where they are',
    ...CHILDREN,
    file: 'src/services/job-watch/child-sweep.ts',
    original: 'await orSilent(ownStandings(this.#ports, jobs))',
    mutated: "await ownStandings(this.#ports, jobs).catch(() => jobs.map(() => 'unwanted'))",
  },
  'inherited-outcome': {
    what: 'a new daemon does not look for the outcomes that an earlier one has kept',
    ...CHILDREN,
    file: 'src/services/children/child-index.ts',
    original: 'child.parent.isInherited = true',
    mutated: 'child.parent.isInherited = false',
  },
  'second-park': {
    what: "a park has the post's sequence as its id, so a post that is parked twice is lost",
    ...PARKING,
    file: 'src/services/requests/jobs/parking.ts',
    original: 'parkedId(copy) })',
    mutated: "idOf('park', seq) })",
  },
  predecessor: {
    what: "the history of a pattern does not check each post, so a new agent reads its predecessor's direct posts",
    ...WAY_OUT,
    file: 'src/services/reader/access/history-view.ts',
    original: 'releaseFrom(view(message.channel), seq, message)',
    mutated: 'released(message)',
  },
  'skipped-question': {
    what: 'a question is not for the agent that it asks, so a skip discards it',
    guarantee: 'Every member gets every post',
    row: 'discards pending posts, except',
    file: 'src/domain/client/addressed.ts',
    original: ', questionMarkOf(message)?.to]',
    mutated: ']',
  },
  'held-page': {
    what: 'a page also removes the posts that another reader holds',
    guarantee: 'Every member gets every post',
    row: 'A worker confirms posts in bulk',
    file: 'src/services/requests/backlog/confirm-posts.ts',
    original: 'settle(ports, member, unread)',
    mutated: 'settle(ports, member, named)',
  },
  'slow-job': {
    what: 'a worker gives its prefetched post back after a job of over half a second',
    ...READING,
    file: 'src/client/reading/read-loop.ts',
    original: 'if (hasSlots) this.#handled();',
    mutated: '',
  },
  'lapsed-hold': {
    what: 'the ack wait of a held post is not extended',
    ...READING,
    file: 'src/client/reading/receiver.ts',
    original: "if (state !== 'passed') for",
    mutated: "if (state === 'current') for",
  },
  'unseen-attempt': {
    what: 'a copy that went back unseen counts as an attempt',
    ...READING,
    file: 'src/client/reading/receiver.ts',
    original: 'for (const receipt of this.#ahead.keys()) receipt.unseen++;',
    mutated: '',
  },
  'kept-read': {
    what: 'the end of a read gives back only what the caller has not seen',
    ...READING,
    file: 'src/client/reading/inbox.ts',
    original: "giveBack('all').finally",
    mutated: "giveBack('ahead').finally",
  },
};

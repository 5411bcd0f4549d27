/** Asks the operations that list or count pending posts, and holds each answer against both of the ledger's bounds. */
import { HISTORY_MAX, NAMED_MAX } from '../../../src/domain/wire/ops/limits.ts';
import type { JobWorld } from './job-world.ts';
import type { Job, Stay } from './ledger.ts';
import { mapped, narrowed, PendingBounds, type Range } from './pending-bounds.ts';
import type { Person } from './people.ts';

interface Hearing {
  readonly world: JobWorld;
  readonly person: Person;
  readonly bounds: PendingBounds;
  /** All posts that the agent has had an entry of. */
  readonly jobs: Job[];
  ask(op: string, args: object, judge: (data) => void): void;
  askAdmin(op: string, args: object, judge: (data) => void): void;
  expect(holds: boolean, fault: string): void;
}

const isAddressed = ({ job }: Stay): boolean => job.isDirect || job.mentions.includes(job.to.name);
const keysOf = (range: Range): Range<number> => mapped(range, ({ at }) => at);
const latest = ({ jobs }: Hearing, place: Stay['place']): Stay[] =>
  jobs.flatMap(({ stays }) => stays.filter((stay) => stay.place === place)).slice(-HISTORY_MAX);

function expectCount({ expect }: Hearing, what: string, count: number, { least, most }: Range<unknown>): void {
  expect(count >= least.length, `it counts ${count} ${what} of at least ${least.length}`);
  expect(count <= most.length, `it counts ${count} ${what} of at most ${most.length}`);
}

function expectList<T>({ expect }: Hearing, listed: T[], { least, most }: Range<T>): void {
  for (const each of least) expect(listed.includes(each), `${each} is left out`);
  for (const each of listed) expect(most.includes(each), `${each} is listed, and not pending`);
}

function expectEntries(hearing: Hearing, keys: number[], range: Range): void {
  hearing.expect(new Set(keys).size === keys.length, `an entry is twice among ${keys}`);
  expectList(hearing, keys, keysOf(range));
}

function expectOwed(hearing: Hearing, person: Person, { pending = 0, handedOff = 0, oldestAgeMs = null }): void {
  const { bounds, expect } = hearing;
  const entries = bounds.counted(person);
  expectCount(hearing, `posts for ${person.name}`, pending, entries);
  expectCount(hearing, `copies for ${person.name}`, handedOff, bounds.messages('copy', person));
  const isPossible = oldestAgeMs === null ? entries.least.length === 0 : entries.most.length > 0;
  expect(isPossible, `the age of the oldest post for ${person.name} is not ${oldestAgeMs}`);
}

function expectMembers(hearing: Hearing, people: Person[], { members }): void {
  for (const person of people) {
    const row = members.find(({ member }) => member === person.key) ?? {};
    expectOwed(hearing, person, row);
    expectCount(hearing, `parked posts for ${person.name}`, row.parked ?? 0, hearing.bounds.messages('parked', person));
  }
}

function expectChannels(hearing: Hearing, { channels, firstWaiting }): void {
  const entries = hearing.bounds.counted(hearing.person);
  for (const name of new Set([...channels, ...hearing.jobs].map(({ channel }) => channel))) {
    const there = narrowed(entries, ({ job }) => job.channel === name);
    expectCount(hearing, `posts on ${name}`, channels.find(({ channel }) => channel === name)?.pending ?? 0, there);
  }
  if (firstWaiting === undefined) return;
  const mayBeFirst = entries.most.filter(({ at }) => entries.least.every((other) => at <= other.at));
  const isFirst = mayBeFirst.some(({ job }) => job.seq === firstWaiting.seq);
  hearing.expect(isFirst, `#${firstWaiting.seq} is not the first that waits`);
}

function expectRequests(hearing: Hearing, people: Person[], { list }, isListed: (job: Job) => boolean): void {
  const { world, bounds } = hearing;
  for (const person of list === undefined ? [] : people) {
    const listed = list.requests.flatMap(({ to, seq }) =>
      to === person.principal ? world.ledger.of(person, seq) : [],
    );
    expectList(hearing, listed, narrowed(bounds.open(person, bounds.unchecked(person)), isListed));
  }
}

/** Asks for one page after the other, and judges the items of all. */
function askPages(hearing: Hearing, op: string, args: object, judge: (items) => void, earlier = []): void {
  hearing.ask(op, args, ({ items, after, more }) => {
    if (more) askPages(hearing, op, { ...args, after }, judge, [...earlier, ...items]);
    else judge([...earlier, ...items]);
  });
}

const questions: Record<string, (hearing: Hearing) => void> = {
  pendingCount(hearing) {
    hearing.ask('pendingCount', {}, (data) => expectOwed(hearing, hearing.person, data));
  },

  pendingByChannel(hearing) {
    hearing.ask('pendingByChannel', {}, (data) => expectChannels(hearing, data));
  },

  peekPending(hearing) {
    const { world, person, bounds } = hearing;
    askPages(hearing, 'peekPending', { keys: true, limit: world.random.pick([5, HISTORY_MAX]) }, (items) => {
      const keys = items.map(({ key }) => key);
      expectEntries(hearing, keys, bounds.entries(person));
    });
  },

  peekAddressed(hearing) {
    const { person, bounds } = hearing;
    hearing.ask('peekAddressed', {}, ({ items, after, more, count, counted }) => {
      const { least, most } = narrowed(bounds.entries(person), isAddressed);
      expectCount(hearing, 'posts', count, { least: counted ? least : [], most });
      // A post that a reader has had may count as held.
      const free = least.filter(({ job, at }) => (!more || at <= after) && !job.hasSurfaced);
      const keys = items.map(({ key }) => key);
      expectEntries(hearing, keys, { least: free, most });
    });
  },

  listWaking(hearing) {
    hearing.ask('listWaking', {}, ({ list }) => {
      if (list === undefined) return questions.listWaking(hearing);
      const keys = list.posts.map(({ name }) => Number.parseInt(name, 10));
      expectEntries(hearing, keys, narrowed(hearing.bounds.entries(hearing.person), isAddressed));
    });
  },

  checkPosts(hearing) {
    const asked = latest(hearing, 'entry');
    const posts = asked.map(({ at, job }) => ({ key: at, channel: job.channel, seq: job.seq }));
    hearing.ask('checkPosts', { posts }, ({ states }) => {
      const keys = posts.flatMap(({ key }, at) => (states[at] === 'pending' ? key : []));
      const entries = narrowed(hearing.bounds.entries(hearing.person), (entry) => asked.includes(entry));
      expectEntries(hearing, keys, entries);
    });
  },

  checkCopies(hearing) {
    const asked = latest(hearing, 'copy');
    if (asked.length === 0) return;
    const copies = asked.map(({ at, job }) => ({ copySeq: at, seq: job.seq }));
    hearing.ask('checkCopies', { copies }, ({ pending }) => {
      const keys = asked.flatMap(({ entryAt }, at) => (pending[at] ? entryAt : []));
      const { least, most } = keysOf(hearing.bounds.entries(hearing.person));
      const stayed = hearing.bounds.messages('copy', hearing.person).least.map(({ entryAt }) => entryAt);
      expectList(hearing, keys, { least: least.filter((key) => stayed.includes(key)), most });
    });
  },

  readThreads(hearing) {
    const { world, person, bounds, jobs } = hearing;
    if (jobs.length === 0) return;
    const { channel } = world.random.pick(jobs);
    const ids = jobs.filter((job) => job.channel === channel).map(({ id }) => id);
    askPages(hearing, 'readThreads', { channel, ids, pending: true }, (items) => {
      const { least, most } = narrowed(bounds.open(person), (job) => job.channel === channel);
      const outcomes = bounds.messages('outcome', person).most.map(({ job }) => job);
      const listed = items.map(({ seq }) => world.ledger.of(person, seq));
      const pending = bounds.entries(person).least.map(({ job }) => job);
      // A parked post outlasts the right to read it.
      const readable = least.filter((job) => pending.includes(job) || job.isPromised());
      expectList(hearing, listed, { least: readable, most: [...most, ...outcomes] });
    });
  },

  owed(hearing) {
    hearing.askAdmin('owed', {}, (data) => expectMembers(hearing, hearing.world.living, data));
  },

  'owed to one'(hearing) {
    const { person } = hearing;
    hearing.askAdmin('owed', { principal: person.principal }, (data) => expectMembers(hearing, [person], data));
  },

  backlogOf(hearing) {
    hearing.askAdmin('backlogOf', { principal: hearing.person.principal }, (data) => expectChannels(hearing, data));
  },

  pendingFor(hearing) {
    const { world, bounds, jobs } = hearing;
    if (jobs.length === 0) return;
    // The oldest entry is the likeliest to be confirmed.
    const { seq } = (world.random.chance(0.5) && jobs.find((job) => job.isIn('entry'))) || world.random.pick(jobs);
    hearing.askAdmin('pendingFor', { seq }, ({ members, after, more }) => {
      for (const person of world.living.filter(({ key }) => !more || key <= after)) {
        const places = { pending: bounds.unchecked(person), parked: bounds.messages('parked', person) };
        for (const [state, range] of Object.entries(places)) {
          const { length } = members.filter((row) => row.member === person.key && row.state === state);
          const ofPost = narrowed(range, ({ job }) => job.seq === seq);
          expectCount(hearing, `${state} #${seq} for ${person.name}`, length, ofPost);
        }
      }
    });
  },

  listRequests(hearing) {
    hearing.askAdmin('listRequests', { limit: NAMED_MAX }, (data) =>
      expectRequests(hearing, hearing.world.living, data, (job) => !job.parent && !job.answers),
    );
  },

  'listRequests to one'(hearing) {
    const { person } = hearing;
    hearing.askAdmin('listRequests', { limit: NAMED_MAX, to: person.principal }, (data) =>
      expectRequests(hearing, [person], data, (job) => !job.answers),
    );
  },
};

export const QUESTIONS = Object.keys(questions);

/** @param isAtRest No fault is left, and nothing will happen before the answers. */
export function askPending(world: JobWorld, person: Person, names = QUESTIONS, { isAtRest = false } = {}): void {
  const bounds = new PendingBounds(world, isAtRest);
  const jobs = world.ledger.all.filter((job) => job.to === person && job.hadEntry());
  for (const name of names) {
    const askOn = (rail: string) => (op: string, args: object, judge) => {
      const heard = (data) => {
        if (isAtRest) world.judged.atRest.add(name);
        if (bounds.hasWaiting(person)) world.judged.besideWaiting.add(name);
        judge(data);
      };
      world.request(person, op, args, heard, rail);
    };
    const about = `${name} of ${person.name}${isAtRest ? ' at rest' : ''}`;
    const expect = (holds: boolean, fault: string) => holds || world.wrong.push(`${about}: ${fault}`);
    questions[name]({ world, person, bounds, jobs, expect, ask: askOn('delivery'), askAdmin: askOn('delivery-admin') });
  }
}

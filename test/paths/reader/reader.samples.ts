import { readerMachine } from '../../../src/machines/reader/reader.machine.ts';
import { named, samplesOf } from '../../support/paths/samples.ts';
import { acted } from './acted.ts';

const shared = { lane: { retries: 10, backOffMs: 250, backOffLimitMs: 30_000 }, scan: { room: 100 } };
const lanesOf = ({ lanes = {} }) => Object.keys(lanes);
const isOwnFailure = ({ from, received }) => (from === 'survey' || from === 'scan') && received('effect.failed');
const isCrash = ({ from, received }) => from?.startsWith('lane.') === true && received('effect.failed');
const isEnd = ({ received, fact, before }) => received('lane.ended') && fact.member in before.context.lanes;

export const samples = samplesOf(readerMachine, {
  inputs: {
    'room for one': { laneLimit: 1, workLimit: 2, ...shared },
    'room for two, one by one': { laneLimit: 2, workLimit: 1, ...shared },
  },
  events: [
    { type: 'confirmations.bound' },
    { type: 'confirmations.lost', why: 'the subscription ended' },
    { type: 'lanes.wanted', members: ['a', 'b'] },
    { type: 'lanes.wanted', members: ['b'] },
    { type: 'lane.paused', member: 'a' },
    { type: 'lane.ended', member: 'a' },
    { type: 'lane.ended', member: 'b' },
  ],
  answers: {
    survey: [
      named('few members', { type: 'survey.made', counted: [] } as const),
      named('many members', { type: 'survey.made', counted: [{ key: 'a', messages: 3 }] } as const),
      { type: 'broker.silent' },
    ],
  },
  spawned: ['lane.a.0', 'lane.b.0', 'lane.b.1'],
  abstractChildId: (id) => id.split('.').slice(0, -1).join('.'),
  abstractContext: ({ laneLimit, lanes, working, waiting, failures }) => ({
    laneLimit,
    lanes: Object.keys(lanes).sort(),
    working,
    waiting,
    failed: failures > 0,
  }),
  happyPath: ['Listening.Binding', 'Listening.Surveying', 'Listening.Reading'],
  invariants: [
    {
      clause: 'R1',
      says: "the reader starts its first survey of pending entries only after it has subscribed to members' confirmations",
      when: (step) => step.started('survey')?.all === true || step.received('confirmations.bound'),
      holds: (step) =>
        !step.before.is('Listening.Binding') ||
        (step.received('confirmations.bound') && step.started('survey')?.all === true) ||
        'it is looked at too early, or not',
    },
    {
      clause: 'R1',
      says: "the reader stays subscribed to members' confirmations at all times, except during a retry pause",
      when: ({ before, after }) => before.is('Listening') || after.is('Listening'),
      holds: ({ after }) => after.running('hearMembers') === after.is('Listening') || 'nobody listens',
    },
    {
      clause: 'R1',
      says: 'the reader restarts after a pause if its subscription to confirmations is lost or its first survey of entries fails',
      when: (step) =>
        step.before.is('Listening') &&
        (step.received('confirmations.lost') ||
          (step.from === 'hearMembers' && step.received('effect.failed')) ||
          isOwnFailure(step) ||
          (step.before.is('Listening.Surveying') && step.received('broker.silent'))),
      holds: ({ before, after, armed }) =>
        (after.is('BackingOff') && armed('backOff') && after.context.failures === before.context.failures + 1) ||
        'what was missed stays missed',
    },
    {
      clause: 'R1',
      says: "at its start and at every restart, the reader first subscribes to members' confirmations",
      when: (step) => !step.before.begun || step.elapsed === 'backOff',
      holds: (step) =>
        (step.after.is('Listening.Binding') && step.started('hearMembers') !== undefined) || 'nobody listens',
    },
    {
      clause: 'R1',
      says: 'the survey of pending entries is repeated regularly, also after one that the broker did not answer',
      when: (step) =>
        step.elapsed === 'surveyEvery' ||
        (step.before.is('Listening.Comparing') && step.received('broker.silent', 'survey.made')) ||
        (step.before.is('Listening.Surveying') && step.received('survey.made')),
      holds: (step) =>
        step.elapsed === 'surveyEvery'
          ? step.started('survey')?.all === false || 'it is not asked'
          : (step.after.is('Listening.Reading') && step.armed('surveyEvery')) || 'it is not asked again',
    },
    {
      clause: 'R1',
      says: 'the reader resets its retry backoff once its first survey of pending entries succeeds',
      when: (step) => step.before.is('Listening.Surveying') && step.received('survey.made'),
      holds: ({ after }) => after.context.failures === 0 || 'the pauses stay long',
    },
    {
      clause: 'R8',
      says: 'many members that have pending entries when the reader starts go through the scan',
      when: (step) => step.before.is('Listening.Surveying') && step.received('survey.made'),
      holds: ({ effects, fact: { counted } }) => {
        const sent = effects.flatMap((effect) =>
          effect.kind === 'send' && effect.to === 'scan' ? effect.event.members : [],
        );
        const isSent = effects.some((effect) => effect.kind === 'send');
        return (
          (JSON.stringify(sent) === JSON.stringify(counted) && isSent === counted.length > 0) || 'nobody reads for them'
        );
      },
    },
    {
      clause: 'R9',
      says: "the reader tells the daemon whenever its subscription to members' confirmations is established or lost",
      when: (step) =>
        step.before.is('Listening') ||
        step.reported('confirmations.bound') !== undefined ||
        step.reported('confirmations.lost') !== undefined,
      holds: (step) => {
        const bound = step.before.is('Listening.Binding') && step.received('confirmations.bound');
        const isDeaf = step.from === 'hearMembers' && step.received('effect.failed');
        const lost = step.before.is('Listening') && (step.received('confirmations.lost') || isDeaf);
        const isTold = step.effects.some((effect) => effect.kind === 'act' && effect.action === 'tellLost');
        const right =
          (step.reported('confirmations.bound') !== undefined) === bound &&
          (step.reported('confirmations.lost') !== undefined) === lost;
        return (right && isTold === lost) || 'the daemon believes otherwise';
      },
    },
    {
      clause: 'R5',
      says: 'each member that wants a lane has one or waits for one, in the order of asking, until that lane has ended',
      when: ({ before }) => before.begun,
      holds: (step) => {
        const { before, after, received, fact } = step;
        const had = [...lanesOf(before.context), ...before.context.waiting];
        const expected = new Set([...had, ...(received('lanes.wanted') ? fact.members : [])]);
        if (isEnd(step)) expected.delete(fact.member);
        const now = [...lanesOf(after.context), ...after.context.waiting];
        if (isCrash(step)) return String(now.sort()) === String([...expected].sort()) || 'somebody is lost';
        return String(now) === String([...expected]) || `${now}, not ${[...expected]}`;
      },
    },
    {
      clause: 'R5',
      says: 'a member is handed back exactly when its lane has ended',
      when: ({ before }) => before.begun,
      holds: (step) =>
        acted(step, 'handBack')?.member === (isEnd(step) ? step.fact.member : undefined) ||
        'it is kept, or let go early',
    },
    {
      clause: 'R5',
      says: 'when one lane crashes, the reader logs it, starts no lane at once, and leaves the others running',
      when: isCrash,
      holds: (step) => {
        const { before, after, from } = step;
        const others = Object.values(before.context.lanes).filter((id) => id !== from);
        const stays = JSON.stringify(after.value) === JSON.stringify(before.value);
        const isSame = String(Object.values(after.context.lanes)) === String(others);
        return (acted(step, 'tellFailed') !== undefined && isSame && stays) || 'others notice';
      },
    },
    {
      clause: 'R8',
      says: 'every lane that the reader lists is running, and their numbers stay within the limits',
      when: ({ after }) => after.status === 'active',
      holds: ({ after: { context, running } }) =>
        (Object.values(context.lanes).every(running) &&
          lanesOf(context).length <= context.laneLimit &&
          context.working.length <= context.workLimit &&
          context.working.every((member) => member in context.lanes)) ||
        'there are more',
    },
    {
      clause: 'R8',
      says: 'a lane counts as working from its start until it pauses or ends',
      when: ({ before }) => before.begun,
      holds: ({ before, after, received, fact, started }) =>
        Object.entries(after.context.lanes).every(([member, id]) => {
          const isPaused = received('lane.paused') && fact.member === member;
          const works = started(id)?.member === member || (before.context.working.includes(member) && !isPaused);
          return after.context.working.includes(member) === works;
        }) || 'it is miscounted',
    },
    {
      clause: 'R8',
      says: 'the reader leaves no member waiting while its limits allow another lane',
      when: (step) => !step.ignored && (step.received('lanes.wanted', 'lane.paused', 'survey.made') || isEnd(step)),
      holds: ({ after: { context } }) =>
        context.waiting.length === 0 ||
        lanesOf(context).length === context.laneLimit ||
        context.working.length === context.workLimit ||
        'somebody waits for nothing',
    },
  ],
});

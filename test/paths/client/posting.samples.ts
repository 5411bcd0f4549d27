import { isDeepStrictEqual } from 'node:util';
import { LEAST_LEAD } from '../../../src/domain/client/lead.ts';
import { postingMachine } from '../../../src/machines/client/posting.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';

const WAIT = 'room-wait.store';
const acted = ({ effects }, action: string) =>
  effects.filter((effect) => effect.kind === 'act' && effect.action === action).map(({ params }) => params);
const allowed = (step) => acted(step, 'allow').map(({ posts }) => posts);
const ofWriter = [
  { type: 'writer.near', posts: 300 },
  { type: 'writer.advanced' },
  { type: 'writer.stood' },
  { type: 'writer.unknown' },
] as const;

export const samples = samplesOf(postingMachine, {
  inputs: { only: undefined },
  events: [{ type: 'lead.used' }, { type: 'limit.reached', limit: 'store' }, { type: 'limit.passed', limit: 'store' }],
  answers: { askWriter: [...ofWriter], checkBurst: [...ofWriter, { type: 'burst.ended' }] },
  spawned: [WAIT],
  abstractContext: () => ({}),
  bounded: { Sending: 'the next burst, or the client, which stops it' },
  happyPath: ['Sending', 'lead.used → Ahead.Asking', 'Sending'],
  invariants: [
    {
      clause: 'PO1',
      says: 'it starts without a request or a timer',
      when: ({ before }) => !before.begun,
      holds: ({ after }) => after.is('Sending') || 'a client that posts nothing does work',
    },
    {
      clause: 'PO1',
      says: 'the daemon is asked for its writer when the lead is used up, and after each pause',
      when: (step) => (step.before.is('Sending') && step.received('lead.used')) || step.elapsed === 'askAgain',
      holds: (step) => step.after.running('askWriter') || 'the posts wait for nothing',
    },
    {
      clause: 'PO1',
      says: 'once the writer is near, exactly as many posts are allowed as fit the lead',
      when: (step) => step.received('writer.near'),
      holds: (step) => (step.after.is('Sending') && isDeepStrictEqual(allowed(step), [300])) || 'the lead is another',
    },
    {
      clause: 'PO2',
      says: 'posts wait for a writer that is behind, and only its advance prolongs that wait',
      when: (step) => step.from === 'askWriter' && step.received('writer.advanced', 'writer.stood'),
      holds: (step) =>
        (step.armed('askAgain') && step.armed('standstill') === step.received('writer.advanced')) ||
        'the wait ends too early, or never',
    },
    {
      clause: 'PO2',
      says: 'all posts are let go if the writer stands still or no daemon tells, and only then',
      when: ({ before }) => before.begun,
      holds: (step) => {
        const isUntold = step.from === 'askWriter' && step.received('writer.unknown', 'effect.failed');
        const isInVain = isUntold || step.elapsed === 'standstill';
        return acted(step, 'allowAll').length === Number(isInVain) || 'posts wait in vain, or outrun the writer';
      },
    },
    {
      clause: 'PO3',
      says: 'an unpaced burst is checked after each pause',
      when: (step) => step.after.is('Unpaced') && (step.elapsed !== undefined || step.from === 'checkBurst'),
      holds: (step) =>
        (step.elapsed === 'checkAgain' ? step.after.running('checkBurst') : step.armed('checkAgain')) || 'it is not',
    },
    {
      clause: 'PO3',
      says: 'pacing begins again when the writer advances or the burst has ended, and not before',
      when: (step) => step.from === 'checkBurst' && !step.received('writer.near'),
      holds: (step) => {
        const posts = { 'writer.advanced': [0], 'burst.ended': [LEAST_LEAD] }[step.fact.type] ?? [];
        const state = posts.length === 0 ? 'Unpaced' : 'Sending';
        return (step.after.is(state) && isDeepStrictEqual(allowed(step), posts)) || 'the allowance is another';
      },
    },
    {
      clause: 'PO4',
      says: 'a limit that is reached gets an actor',
      when: (step) => step.received('limit.reached'),
      holds: (step) => step.started(WAIT)?.limit === 'store' || 'its posts wait for ever',
    },
    {
      clause: 'PO4',
      says: 'a limit is lifted when its actor has ended or failed',
      when: (step) => step.received('limit.passed') || step.from === WAIT,
      holds: (step) => (acted(step, 'lift')[0]?.limit === 'store' && !step.after.running(WAIT)) || 'it stays',
    },
  ],
});

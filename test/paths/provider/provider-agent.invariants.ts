import type { AgentContext } from '../../../src/machines/provider/provider-agent.machine.ts';
import type { Invariant } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type AgentStep = Step<AgentContext>;

const startsReplay = (step: AgentStep) =>
  step.received('cursor.sent') && (step.before.is('NotReady') || (step.before.is('Ready') && step.fact.skipped !== 0));
const phase = (at: AgentStep['after']) => ['Replaying', 'Draining', 'Live'].find((name) => at.is(`Ready.${name}`));
const isEmpty = (step: AgentStep) => step.received('page.empty') && step.before.tagged('reading');
const isAlone = (step: AgentStep) => step.received('row.alone') && step.before.is('Ready.Draining');

export const invariants: readonly Invariant<AgentContext>[] = [
  {
    clause: 'R1',
    says: 'an agent ignores all events until its cursor (the position to resume from) was sent on the socket',
    when: (step) => step.before.is('NotReady') && !step.received('cursor.sent'),
    holds: (step) => step.ignored || `changed by ${step.fact.type}`,
  },
  {
    clause: 'R1',
    says: 'an agent stays ready for deliveries until it is withdrawn from the socket',
    when: ({ before }) => before.tagged('ready'),
    holds: (step) =>
      (step.received('agent.withdrawn') ? step.after.status === 'done' : step.after.tagged('ready')) ||
      'it ends too early, or not at all',
  },
  {
    clause: 'R1',
    says: "an agent's state tags (ready, replaying, draining, reading, full) always match the state that it is in",
    when: () => true,
    holds: ({ after }) => {
      const either = (name: string) => after.is(`Ready.Replaying.${name}`) || after.is(`Ready.Draining.${name}`);
      const wanted = {
        ready: after.is('Ready'),
        replaying: after.is('Ready.Replaying'),
        draining: after.is('Ready.Draining'),
        reading: either('Reading'),
        full: either('WindowFull'),
      };
      return Object.entries(wanted).every(([tag, has]) => after.tagged(tag) === has) || 'a tag is wrong';
    },
  },
  {
    clause: 'R2',
    says: "stored messages are replayed from an agent's cursor (resume position) when it is first sent or jumps ahead",
    when: startsReplay,
    holds: ({ after, fact }) =>
      (after.is('Ready.Replaying.Reading') &&
        after.context.base === fact.cursor &&
        after.context.sent === fact.cursor) ||
      'it does not replay from the cursor',
  },
  {
    clause: 'R2',
    says: "an agent's replay of stored messages restarts only on a new resume position, and ends only when none is left",
    when: (step) => step.after.is('Ready') && !startsReplay(step) && !isEmpty(step),
    holds: ({ before, after }) =>
      (before.is('Ready.Replaying') === after.is('Ready.Replaying') && before.context.base === after.context.base) ||
      'rows are repeated or left out',
  },
  {
    clause: 'R3',
    says: 'an agent switches to live delivery as soon as no older stored message is waiting for it, and not before',
    when: ({ before }) => before.is('Ready') && !before.is('Ready.Live'),
    holds: (step) => step.after.is('Ready.Live') === (isEmpty(step) || isAlone(step)) || 'a row may overtake or wait',
  },
  {
    clause: 'R3',
    says: 'an agent on live delivery falls back to stored messages on a queued message, a resent cursor or a full window',
    when: (step) => step.before.is('Ready.Live') && step.after.is('Ready') && !startsReplay(step),
    holds: (step) =>
      step.after.is('Ready.Draining') === step.received('rows.queued', 'cursor.sent', 'window.filled') ||
      'a row is missed, or looked for without a reason',
  },
  {
    clause: 'R4',
    says: 'an agent whose delivery window is full waits until there is room',
    when: (step) => step.after.is('Ready') && !startsReplay(step) && !isAlone(step),
    holds: (step) =>
      step.after.tagged('full') ===
        (step.received('window.filled') || (step.before.tagged('full') && !step.received('window.freed'))) ||
      'it reads without room, or waits with room',
  },
  {
    clause: 'R4',
    says: 'room in a full delivery window does not switch an agent between replay, catch-up and live delivery',
    when: (step) => step.received('window.freed'),
    holds: ({ before, after }) => phase(before) === phase(after) || 'it is somewhere else',
  },
  {
    clause: 'R5',
    says: 'an agent\'s "last sent" sequence number advances with each frame written to the socket, and never goes back',
    when: (step) => step.before.is('Ready') && !startsReplay(step),
    holds: (step) => {
      const written = step.received('frames.written') ? Number(step.fact.seq) : 0;
      const below = isAlone(step) ? Number(step.fact.seq) - 1 : 0;
      return step.after.context.sent === Math.max(step.before.context.sent, written, below) || 'it is another';
    },
  },
];

import type { ContextFrom } from 'xstate';
import type { providerSocketMachine } from '../../../src/machines/provider/provider-socket.machine.ts';
import type { Invariant } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type Context = ContextFrom<typeof providerSocketMachine>;
type SocketStep = Step<Context>;

const ended = (at: SocketStep['after']) => at.status === 'done';
const sinceUnbound = ({ before, fact }: SocketStep) => Math.abs(Number(fact.at) - before.context.unboundSince);
const sinceAsked = ({ before, fact }: SocketStep) => Math.abs(Number(fact.at) - before.context.registerAskedAt);
const silence = ({ fact }: SocketStep) => Number(fact.at) - Number(fact.lastSeen);

export const invariants: readonly Invariant<Context>[] = [
  {
    clause: 'P1',
    says: 'a socket counts as registered only after a registration was accepted on this very connection',
    when: ({ before, after }) => after.tagged('bound') && !before.tagged('bound'),
    holds: (step) =>
      (step.received('register.accepted') && step.before.is('Unbound.Registering')) || `bound by ${step.fact.type}`,
  },
  {
    clause: 'P1',
    says: 'an accepted registration binds the socket to that provider, with the delivery mode of the registration',
    when: (step) => step.received('register.accepted') && !step.ignored,
    holds: ({ after, fact }) => {
      const mode = fact.mode === 'agent_scoped' ? 'Bound.AgentScoped' : 'Bound.Immediate';
      return (
        (after.is(mode) && after.context.provider === fact.provider && after.context.registerAskedAt === 0) ||
        'it is bound as somebody else'
      );
    },
  },
  {
    clause: 'P1',
    says: 'only a registered socket can get deliveries, and a registered socket always belongs to a provider',
    when: ({ after }) => after.tagged('deliverable') || after.tagged('bound'),
    holds: ({ after }) => (after.tagged('bound') && after.context.provider !== null) || 'it is bound to nobody',
  },
  {
    clause: 'P1',
    says: 'accepting a registration that the socket never requested does not register it',
    when: (step) => step.received('register.accepted') && step.before.is('Unbound.Waiting'),
    holds: (step) => step.ignored || 'it is bound unasked',
  },
  {
    clause: 'P1',
    says: 'after a deregistration the socket has no provider, and may register again',
    when: (step) => step.received('provider.deregistered') && step.before.tagged('bound'),
    holds: ({ after, fact }) =>
      (after.is('Unbound.Waiting') && after.context.provider === null && after.context.unboundSince === fact.at) ||
      'something is held',
  },
  {
    clause: 'P3',
    says: 'after a failed registration, nothing can be delivered on the socket',
    when: (step) => step.received('register.failed') && (step.before.tagged('bound') || step.before.is('Unbound')),
    holds: ({ before, after }) =>
      (!after.tagged('deliverable') &&
        after.is(before.tagged('bound') ? 'Bound.Withdrawn' : 'Unbound.Waiting') &&
        after.context.registerAskedAt === 0) ||
      'something is deliverable',
  },
  {
    clause: 'P4',
    says: 'a register request records its time on the socket, from which the registration timeout is counted',
    when: (step) => step.received('register.asked') && !ended(step.before),
    holds: ({ before, after, fact }) =>
      (after.context.registerAskedAt === fact.at &&
        after.tagged('bound') === before.tagged('bound') &&
        (after.tagged('bound') || after.is('Unbound.Registering'))) ||
      'it is forgotten',
  },
  {
    clause: 'P4',
    says: 'an unregistered socket is closed at its time limit, except while a register request has not timed out yet',
    when: (step) => step.received('time.passed') && step.before.is('Unbound'),
    holds: (step) => {
      const { unboundMs, registerMs } = step.before.context.bounds;
      const isOver = sinceUnbound(step) >= unboundMs;
      const isUnanswered = !step.before.is('Unbound.Registering') || sinceAsked(step) >= registerMs;
      return step.after.is('Reaped') === (isOver && isUnanswered) || 'it is reaped too early, or kept for too long';
    },
  },
  {
    clause: 'P5',
    says: 'a registered socket is closed once its peer has been silent for the time limit, and not before',
    when: (step) => step.received('time.passed') && step.before.tagged('bound'),
    holds: (step) =>
      step.after.is('Reaped') === silence(step) >= step.before.context.bounds.reapMs ||
      'it is reaped too early, or kept for too long',
  },
  {
    clause: 'P5',
    says: 'a periodic timeout check leaves a socket that has not timed out unchanged',
    when: (step) => step.received('time.passed') && !step.after.is('Reaped'),
    holds: (step) => step.ignored || 'time changed something',
  },
  {
    clause: 'P6',
    says: "a provider's new connection supersedes its registered socket, but does not affect an unregistered one",
    when: (step) => step.received('challenger.accepted'),
    holds: ({ before, after, ignored }) =>
      (before.tagged('bound') ? after.is('Superseded') : ignored) || 'the wrong one is superseded',
  },
  {
    clause: 'P6',
    says: 'a socket ends, in every state, when it is closed or its queue overflows',
    when: (step) => step.received('socket.closed', 'queue.overflowed') && !ended(step.before),
    holds: ({ after, fact }) =>
      after.is(fact.type === 'socket.closed' ? 'Closed' : 'Overloaded') || 'the connection goes on',
  },
  {
    clause: 'P6',
    says: 'a socket that has ended never changes state and gets no deliveries',
    when: ({ before, after }) => ended(before) || ended(after),
    holds: (step) => {
      if (step.after.tagged('bound') || step.after.tagged('deliverable')) return 'it is deliverable';
      return !ended(step.before) || step.ignored || 'it changed';
    },
  },
];

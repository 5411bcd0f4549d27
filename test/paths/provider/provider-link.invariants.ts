/**
 * The invariants of the provider link. Longer than 300 lines: one list, read beside the chart.
 */
import type { ContextFrom } from 'xstate';
import type { providerLinkMachine } from '../../../src/machines/provider/provider-link.machine.ts';
import type { Invariant } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type LinkStep = Step<ContextFrom<typeof providerLinkMachine>>;

const paramsOf = ({ effects }: LinkStep, action: string) =>
  effects.flatMap((effect) => (effect.kind === 'act' && effect.action === action ? [effect.params] : []))[0] as
    | Readonly<Record<string, unknown>>
    | undefined;
const ranAction = ({ effects }: LinkStep, action: string) =>
  effects.some((effect) => effect.kind === 'act' && effect.action === action);
const asks = ({ effects }: LinkStep) => effects.some(({ kind }) => kind === 'start' || kind === 'arm');
/** The effects that a step starts, except the two that write no frame. */
const writesOf = ({ effects }: LinkStep) =>
  effects.flatMap((effect) =>
    effect.kind === 'start' && !['holdSocket', 'planRetry'].includes(effect.id) ? [effect.id] : [],
  );
const failing = (step: LinkStep) => step.before.is('Attempt') && step.after.is('BackingOff');
const isUnregistered = ({ before }: LinkStep) => before.is('Attempt.Unregistered');
const isRegistering = ({ before }: LinkStep) => before.is('Attempt.Unregistered.Registering');
const isReady = ({ before }: LinkStep) => before.is('Attempt.Ready');

export const invariants: readonly Invariant<ContextFrom<typeof providerLinkMachine>>[] = [
  {
    clause: 'H1',
    says: 'the link counts as connected only after its registration was written and then accepted: every path to Ready leads through Registering',
    when: ({ before, after }) => after.tagged('serving') && !before.tagged('serving'),
    holds: (step) =>
      (step.received('register.accepted') &&
        isRegistering(step) &&
        step.after.is('Attempt.Ready') &&
        step.after.running('holdSocket') &&
        ranAction(step, 'tellReady')) ||
      `connected by ${step.fact.type}`,
  },
  {
    clause: 'H1',
    says: 'once the server accepts the registration, the link is ready for deliveries',
    when: (step) => isRegistering(step) && step.received('register.accepted'),
    holds: ({ after }) => after.is('Attempt.Ready') || 'it is not',
  },
  {
    clause: 'H1',
    says: 'when the socket opens, the link sends its registration at once and does not yet count as connected',
    when: (step) => step.before.is('Attempt.Disconnected') && step.received('transport.opened'),
    holds: ({ after, started, armed }) =>
      (after.is('Attempt.Unregistered.TransportConnected') &&
        !after.tagged('serving') &&
        after.tagged('transport') &&
        started('writeRegister') !== undefined &&
        armed('registerWithin')) ||
      'it counts for more',
  },
  {
    clause: 'H2',
    says: 'before Ready only node.register is sent',
    when: (step) => !step.after.is('Attempt.Ready') && writesOf(step).length > 0,
    holds: (step) => writesOf(step).every((id) => id === 'writeRegister') || `it starts ${writesOf(step).join(', ')}`,
  },
  {
    clause: 'H2',
    says: 'each socket sends exactly one register request',
    when: (step) => step.started('writeRegister') !== undefined,
    holds: (step) => step.received('transport.opened') || 'it is asked for again',
  },
  {
    clause: 'H2',
    says: 'the time limit for registering also covers the wait for the reply',
    when: (step) => isUnregistered(step) && step.received('register.written'),
    holds: ({ after, armed }) =>
      (after.is('Attempt.Unregistered.Registering') && !armed('registerWithin')) || 'the wait begins anew',
  },
  {
    clause: 'H3',
    says: 'a deliver frame that arrives before registration is complete ends the connection attempt',
    when: (step) => isUnregistered(step) && step.received('deliver.uncertified'),
    holds: (step) => (failing(step) && step.after.context.failure?.code === 'early_deliver') || 'it goes on',
  },
  {
    clause: 'H3',
    says: 'a delivery for an agent whose resume position the server has not sent yet is logged, and the link stays connected',
    when: (step) => isReady(step) && step.received('deliver.uncertified'),
    holds: (step) =>
      (step.after.is('Attempt.Ready') && paramsOf(step, 'tellUncertified')?.agentId === step.fact.agentId) ||
      'it is passed over',
  },
  {
    clause: 'H4',
    says: 'the link holds a socket only during a connection attempt, never while backing off or after it has ended',
    when: ({ after }) => after.begun,
    holds: ({ after }) => after.running('holdSocket') === after.is('Attempt') || 'it does not',
  },
  {
    clause: 'H4',
    says: 'every connection attempt opens a new socket',
    when: (step) => step.after.is('Attempt') && !(step.before.begun && step.before.is('Attempt')),
    holds: (step) =>
      (step.after.is('Attempt.Disconnected') &&
        step.started('holdSocket') !== undefined &&
        step.armed('connectWithin')) ||
      'it does not',
  },
  {
    clause: 'H4',
    says: 'another connection attempt starts only when the backoff pause is over',
    when: (step) => step.before.begun && step.before.is('BackingOff') && step.after.is('Attempt'),
    holds: (step) => step.elapsed === 'retryAfter' || `dialled by ${step.fact.type}`,
  },
  {
    clause: 'H5',
    says: 'every failure ends the connection attempt, and is logged with its code and counted',
    when: failing,
    holds: (step) => {
      const facts = paramsOf(step, 'tellFailed') ?? paramsOf(step, 'tellRejected');
      const { failure, failures } = step.after.context;
      return (
        (facts?.code === failure?.code &&
          facts?.message === failure?.message &&
          failure?.message !== '' &&
          failures === step.before.context.failures + 1 &&
          step.started('planRetry') !== undefined) ||
        'it is not'
      );
    },
  },
  {
    clause: 'H5',
    says: 'a closed socket, a failed write and an unexpected failure end the connection with their own error codes',
    when: (step) =>
      step.before.begun &&
      step.before.is('Attempt') &&
      step.received('transport.closed', 'write.failed', 'effect.failed'),
    holds: (step) => {
      const code = { 'transport.closed': 'transport_closed', 'write.failed': 'write_failed' }[step.fact.type];
      return (
        (failing(step) && step.after.context.failure?.code === (code ?? 'effect_failed')) ||
        'it goes on, or is misnamed'
      );
    },
  },
  {
    clause: 'H5',
    says: 'when a socket closes or a write fails, the recorded failure includes the original error text',
    when: (step) => failing(step) && step.received('transport.closed', 'write.failed', 'effect.failed'),
    holds: ({ fact, after }) => {
      const said = String(after.context.failure?.message);
      const want =
        fact.type === 'transport.closed'
          ? [String(fact.code), String(fact.reason)]
          : [String(fact.message), String(fact.effect ?? '')];
      return (want.every((word) => said.includes(word)) && said === said.trim()) || `only: ${said}`;
    },
  },
  {
    clause: 'H5',
    says: 'a refused registration is retried, and is logged with its code and the pause that the server asked for',
    when: (step) => isRegistering(step) && step.received('register.refused'),
    holds: (step) =>
      (failing(step) &&
        paramsOf(step, 'tellRejected')?.code === step.fact.code &&
        paramsOf(step, 'tellRejected')?.guidanceMs === step.fact.guidanceMs) ||
      'it is not',
  },
  {
    clause: 'H5',
    says: 'a failure to open the socket is recorded with its own error code, and leads to a retry',
    when: (step) => step.before.begun && step.before.is('Attempt.Disconnected') && step.received('dial.failed'),
    holds: (step) => (failing(step) && step.after.context.failure?.code === step.fact.code) || 'it is not',
  },
  {
    clause: 'H5',
    says: 'opening the socket and registering have time limits',
    when: (step) => step.elapsed === 'connectWithin' || step.elapsed === 'registerWithin',
    holds: (step) =>
      (failing(step) &&
        step.after.context.failure?.code ===
          (step.elapsed === 'connectWithin' ? 'connect_timeout' : 'register_timeout')) ||
      'it is not',
  },
  {
    clause: 'H6',
    says: 'the backoff depends on the consecutive failures and on the delay that the server last asked for',
    when: (step) => step.started('planRetry') !== undefined,
    holds: (step) => {
      const input = step.started('planRetry');
      const asked = step.received('register.refused') ? step.fact.guidanceMs : null;
      return (
        (input?.failures === step.before.context.failures + 1 && input.guidanceMs === asked && failing(step)) ||
        'it is planned from something else'
      );
    },
  },
  {
    clause: 'H6',
    says: 'the backoff timer runs for the delay that was calculated',
    when: (step) => step.received('retry.planned'),
    holds: (step) => {
      const timer = step.effects.find((effect) => effect.kind === 'arm');
      return (
        (step.after.is('BackingOff.Waiting') &&
          timer?.kind === 'arm' &&
          timer.ms === step.fact.waitMs &&
          step.armed('retryAfter')) ||
        'it is not'
      );
    },
  },
  {
    clause: 'H6',
    says: 'if calculating the backoff fails, it still pauses before reconnecting',
    when: (step) => step.before.begun && step.before.is('BackingOff.Planning') && step.received('effect.failed'),
    holds: (step) =>
      (step.after.is('BackingOff.Waiting') && step.armed('retryAfter')) || 'it spins or it rests for ever',
  },
  {
    clause: 'H6',
    says: 'the reconnect backoff is reset only by a successful sync of the agent list, not by merely connecting',
    when: ({ before, after }) => before.begun && after.context.failures < before.context.failures,
    holds: (step) =>
      (step.received('inventory.replied') && step.fact.gaps === 0 && step.after.context.failures === 0) ||
      `forgotten by ${step.fact.type}`,
  },
  {
    clause: 'H6',
    says: 'a successful sync of the agent list with the server resets the reconnect backoff',
    when: (step) => isReady(step) && step.received('inventory.replied') && step.fact.gaps === 0,
    holds: ({ after }) =>
      (after.context.failures === 0 &&
        after.context.guidanceMs === null &&
        after.is('Attempt.Ready.inventory.Resting')) ||
      'it does not',
  },
  {
    clause: 'H7',
    says: 'the connection is closed if the server answers nothing for too long',
    when: (step) => step.elapsed === 'deadAfter',
    holds: (step) => (failing(step) && step.after.context.failure?.code === 'no_reply') || 'it goes on',
  },
  {
    clause: 'H7',
    says: 'only an accepted registration or a reply from the server restarts the timeout for a silent server',
    when: (step) => step.armed('deadAfter'),
    holds: (step) => step.received('register.accepted', 'reply.came') || `anew by ${step.fact.type}`,
  },
  {
    clause: 'H7',
    says: 'every reply restarts the timeout for a silent server',
    when: (step) => isReady(step) && step.received('reply.came'),
    holds: (step) => step.armed('deadAfter') || 'it is not',
  },
  {
    clause: 'H8',
    says: 'once registered, the link starts its heartbeat, its list of agents and its silence timeout at once',
    when: (step) => step.after.is('Attempt.Ready') && !isReady(step),
    holds: (step) =>
      (step.started('sendHeartbeat') !== undefined &&
        step.started('syncInventory') !== undefined &&
        step.armed('deadAfter')) ||
      'something waits',
  },
  {
    clause: 'H8',
    says: 'the heartbeat and the list of agents are sent again at their intervals',
    when: (step) => ['heartbeatEvery', 'inventoryEvery', 'inventoryAgain'].includes(step.elapsed ?? ''),
    holds: (step) =>
      step.started(step.elapsed === 'heartbeatEvery' ? 'sendHeartbeat' : 'syncInventory') !== undefined || 'it stops',
  },
  {
    clause: 'H8',
    says: 'sending a heartbeat or the list of agents schedules the next one',
    when: (step) =>
      step.after.is('Attempt.Ready') &&
      step.from !== undefined &&
      step.received('heartbeat.written', 'inventory.replied'),
    holds: (step) => step.armed(step.received('heartbeat.written') ? 'heartbeatEvery' : 'inventoryEvery') || 'none is',
  },
  {
    clause: 'H8',
    says: 'a refused sync of the agent list is retried, except that "provider_not_registered" makes the link reconnect',
    when: (step) => isReady(step) && step.received('inventory.refused'),
    holds: (step) =>
      step.fact.code === 'provider_not_registered'
        ? (failing(step) && step.after.context.failure?.code === step.fact.code) || 'it stays connected to nothing'
        : (step.armed('inventoryAgain') &&
            step.after.tagged('serving') &&
            paramsOf(step, 'tellInventoryRefused')?.code === step.fact.code) ||
          'it is not',
  },
  {
    clause: 'H9',
    says: 'after an HTTP 401 the link connects again, and gives up once its retries for a new token are used up',
    when: (step) => step.before.begun && step.before.is('Attempt.Disconnected') && step.received('dial.unauthorized'),
    holds: (step) =>
      step.before.context.unauthorized < step.before.context.tokenRereads
        ? (failing(step) &&
            step.after.context.unauthorized === step.before.context.unauthorized + 1 &&
            step.after.context.failure?.code === 'unauthorized') ||
          'it is not tried again'
        : step.after.is('Refused') || 'it never ends',
  },
  {
    clause: 'H9',
    says: 'the link fetches a new auth token for a connection attempt only after an HTTP 401',
    when: (step) => step.started('holdSocket') !== undefined,
    holds: (step) =>
      step.started('holdSocket')?.renewToken === (step.before.begun && step.before.context.unauthorized > 0) ||
      'the wrong one is used',
  },
  {
    clause: 'H9',
    says: 'the count of HTTP 401 responses is reset only when a socket opens successfully',
    when: ({ before, after }) => before.begun && after.context.unauthorized < before.context.unauthorized,
    holds: (step) => (step.received('transport.opened') && step.after.context.unauthorized === 0) || 'they are',
  },
  {
    clause: 'H9',
    says: 'every socket that opens resets the count of 401 responses',
    when: (step) => step.before.begun && step.before.is('Attempt.Disconnected') && step.received('transport.opened'),
    holds: ({ after }) => after.context.unauthorized === 0 || 'it does not',
  },
  {
    clause: 'H9',
    says: 'the link gives up as refused only if it cannot get a token that the server accepts, and logs the reason',
    when: ({ before, after }) => after.is('Refused') && !(before.begun && before.is('Refused')),
    holds: (step) => {
      const { end, failure } = step.after.context;
      return (
        (step.received('token.refused', 'dial.unauthorized') &&
          end === 'refused' &&
          failure !== null &&
          failure.code === (step.received('token.refused') ? step.fact.code : 'unauthorized') &&
          paramsOf(step, 'tellRefused')?.code === failure.code &&
          !asks(step)) ||
        'it is something else'
      );
    },
  },
  {
    clause: 'H9',
    says: 'a token that cannot be obtained ends the link as refused',
    when: (step) => step.before.begun && step.before.is('Attempt.Disconnected') && step.received('token.refused'),
    holds: ({ after }) => after.is('Refused') || 'it is tried again blindly',
  },
  {
    clause: 'H10',
    says: 'a stop request in any state ends the link, leaving no socket or retry running',
    when: (step) => step.before.begun && step.before.status === 'active' && step.received('stop.requested'),
    holds: (step) =>
      (step.after.is('Stopped') &&
        step.after.context.end === 'stopped' &&
        !asks(step) &&
        !step.after.running('holdSocket') &&
        !step.after.running('planRetry')) ||
      'it goes on',
  },
  {
    clause: 'H10',
    says: 'the link ends as stopped only on a stop request',
    when: ({ before, after }) => after.is('Stopped') && !(before.begun && before.is('Stopped')),
    holds: (step) => step.received('stop.requested') || `stopped by ${step.fact.type}`,
  },
  {
    clause: 'H11',
    says: "a gap in the deliveries' sequence numbers makes the link resync with the server, without disconnecting",
    when: (step) => isReady(step) && step.received('gap.met'),
    holds: (step) =>
      (step.after.is('Attempt.Ready') &&
        paramsOf(step, 'tellGap')?.expected === step.fact.expected &&
        (step.started('syncInventory') !== undefined) === step.before.is('Attempt.Ready.inventory.Resting')) ||
      'it stays',
  },
  {
    clause: 'H11',
    says: 'the connection is closed if a gap in the deliveries remains after the server has answered the list of agents',
    when: (step) => isReady(step) && step.received('inventory.replied') && Number(step.fact.gaps) > 0,
    holds: (step) => (failing(step) && step.after.context.failure?.code === 'sequence_gap') || 'it is deaf for ever',
  },
];

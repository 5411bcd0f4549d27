import type { ContextFrom } from 'xstate';
import { registryMachine } from '../../../src/machines/registry/registry.machine.ts';
import { named, samplesOf } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type RegistryStep = Step<ContextFrom<typeof registryMachine>>;

const rowOf = ({ after }: RegistryStep, key: string) => after.context.rows[key];
const knownRow = ({ before }: RegistryStep, key: string) => before.context.rows?.[key];
/** What was sent to the actor of a row. */
const sentTo = (step: RegistryStep, key: string) =>
  step.effects.flatMap((effect) =>
    effect.kind === 'send' && effect.to.startsWith(`membership.${key}.`) ? [effect.event] : [],
  );
const startedFor = (step: RegistryStep, key: string) =>
  step.effects.filter((effect) => effect.kind === 'start' && effect.id.startsWith(`membership.${key}.`)).length;

const join = (key: string) =>
  named(`${key} asks to join`, { type: 'membership.asked', key, ask: { kind: 'join', ticket: `t-${key}` } } as const);
const quiet = (key: string, asks: number) => ({ type: 'membership.quiet', key, asks }) as const;

export const samples = samplesOf(registryMachine, {
  inputs: { only: undefined },
  events: [
    join('a'),
    join('b'),
    quiet('a', 1),
    quiet('a', 2),
    quiet('b', 1),
    { type: 'request.answered', ticket: 't-a', answer: { durable: true, generation: 1, joinCursor: 7 } },
  ],
  answers: {
    listPending: [
      { type: 'rows.pending', keys: [] },
      { type: 'rows.pending', keys: ['a', 'b'] },
      { type: 'broker.silent' },
    ],
  },
  spawned: ['membership.a.0', 'membership.b.0', 'membership.b.1'],
  abstractChildId: (id) => id.split('.').slice(0, -1).join('.'),
  abstractContext: ({ rows, failures }) => ({
    rows: Object.fromEntries(
      Object.entries(rows)
        .sort()
        .map(([key, { sent }]) => [key, Math.min(sent, 3)]),
    ),
    failed: failures > 0,
  }),
  bounded: { Registering: 'whoever asks next, or the daemon, which stops it' },
  happyPath: ['Resuming', 'Registering'],
  invariants: [
    {
      clause: 'M4',
      says: 'at the start, every unfinished join gets an actor that completes it',
      when: (step) => step.received('rows.pending'),
      holds: (step) => {
        const keys: string[] = step.fact.keys;
        const resumed = keys.every((key) => sentTo(step, key).some(({ ask }) => ask.kind === 'resume'));
        return (resumed && step.after.is('Registering')) || 'a row stays pending';
      },
    },
    {
      clause: 'M4',
      says: 'the daemon looks for unfinished joins when it starts, and again after the retry pause if that failed',
      when: (step) => !step.before.begun || step.elapsed === 'backOff',
      holds: (step) =>
        (step.after.is('Resuming') && step.started('listPending') !== undefined) || 'they are not asked for',
    },
    {
      clause: 'M4',
      says: 'if listing the unfinished joins fails or times out, it is retried after a growing pause',
      when: (step) =>
        step.before.is('Resuming') &&
        (step.received('broker.silent') || (step.from === 'listPending' && step.received('effect.failed'))),
      holds: ({ before, after, armed }) =>
        (after.is('BackingOff') && armed('backOff') && after.context.failures === before.context.failures + 1) ||
        'the rows stay pending',
    },
    {
      clause: 'M6',
      says: 'the registry sends every join or leave for one membership to the same actor, and starts that actor if there is none',
      when: (step) => step.received('membership.asked'),
      holds: (step) => {
        const { key, ask } = step.fact;
        const known = knownRow(step, key);
        const sent = sentTo(step, key);
        if (startedFor(step, key) !== (known === undefined ? 1 : 0)) return 'two actors, or none';
        const toOne = sent.length === 1 && sent[0]?.ask === ask;
        return (toOne && rowOf(step, key)?.sent === (known?.sent ?? 0) + 1) || 'it is not handed on, or not counted';
      },
    },
    {
      clause: 'M6',
      says: "the registry stops an idle membership's actor, but not while a join or leave sent to it is still unhandled",
      when: (step) => step.received('membership.quiet') && knownRow(step, step.fact.key) !== undefined,
      holds: (step) => {
        const { key, asks } = step.fact;
        const known = knownRow(step, key);
        const isMet = known?.sent === asks;
        const isGone = rowOf(step, key) === undefined && (known === undefined || step.stopped(known.id));
        return (
          (isMet ? isGone : rowOf(step, key)?.sent === known?.sent && step.ignored) ||
          'it is let go too early or too late'
        );
      },
    },
    {
      clause: 'M6',
      says: 'when the actor for one membership crashes, its open requests are ended and other memberships keep running',
      when: (step) => step.from?.startsWith('membership.') === true && step.received('effect.failed'),
      holds: ({ before, after, from, effects }) => {
        const [key] = Object.keys(before.context.rows).filter((each) => before.context.rows[each]?.id === from);
        const ended = effects.flatMap((effect) =>
          effect.kind === 'act' && effect.action === 'endRequests' ? [effect.params] : [],
        );
        if (JSON.stringify(ended) !== JSON.stringify([{ key }])) return 'somebody waits for ever';
        const ids = (rows: Context['rows']) => Object.values(rows).map(({ id }) => id);
        const kept = ids(before.context.rows).filter((id) => id !== from);
        const same = JSON.stringify(ids(after.context.rows)) === JSON.stringify(kept);
        return (same && JSON.stringify(after.value) === JSON.stringify(before.value)) || 'others are touched';
      },
    },
    {
      clause: 'K4',
      says: 'every answer to a join or leave is passed to its caller',
      when: (step) => step.received('request.answered'),
      holds: ({ effects, fact }) =>
        effects.some((effect) => effect.kind === 'act' && effect.action === 'answer' && effect.params === fact) ||
        'it is not handed on',
    },
  ],
});

type Context = ContextFrom<typeof registryMachine>;

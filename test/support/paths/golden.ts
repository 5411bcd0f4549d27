import { isDeepStrictEqual } from 'node:util';
import type { AnyMachineSnapshot } from 'xstate';
import { pathOf as filesOf } from '../../../src/machines/catalogue.ts';
import { providedDelay } from '../../../src/machines/effects.ts';
import { condition, few } from './condition.ts';
import type { Effect } from './effects.ts';
import { brief, briefEvent, type SampleEvent } from './events.ts';
import type { StateGraph } from './graph.ts';
import { type Edge, hasEffect, type State } from './model.ts';
import { oncePer } from './once.ts';
import { eventName, pathOf } from './structure.ts';

/**
 * The transition table of a machine, for a reviewer: a section for each state and a row for each sample. A row has a
 * condition only if the same sample leads to different results.
 */

const code = (text: string): string => `\`${text.replaceAll('|', '\\|')}\``;

/** Leaves of the active states: `Held.Ready.Serving.Resting`, or several joined where states are parallel. */
const leavesOf = (snapshot: AnyMachineSnapshot): string => leavesAmong(snapshot._nodes);

const leavesAmong = oncePer((nodes: AnyMachineSnapshot['_nodes']): string =>
  nodes
    .filter((node) => Object.keys(node.states).length === 0)
    .map((node) => pathOf(node) || node.id)
    .sort()
    .join(' + '),
);

type Context = Readonly<Record<string, unknown>>;

/** What a table may leave out: the input that the machine began with and, shortened to its name, the context of now. */
interface Known {
  readonly begun: Context;
  readonly now: Context;
  /** The short name of a spawned child. */
  readonly child: (id: string) => string;
  /** Whether the machine itself knows the length of this delay. */
  readonly hasLength: (delay: string) => boolean;
}

const repeats = (known: unknown, key: string, value: unknown): boolean =>
  typeof known === 'object' && known !== null && key in known && isDeepStrictEqual((known as Context)[key], value);

function briefPayload(payload: unknown, { begun, now }: Known): string {
  if (typeof payload !== 'object' || payload === null || Array.isArray(payload)) return brief(payload);
  return Object.entries(payload)
    .filter(([key, value]) => ![begun, ...Object.values(begun)].some((known) => repeats(known, key, value)))
    .map(([key, value]) => (isDeepStrictEqual(now[key], value) ? key : brief({ [key]: value })))
    .join(', ');
}

function effectText(effect: Effect, known: Known): string | undefined {
  const withNews = (head: string, payload: unknown) => {
    const text = payload === undefined ? '' : briefPayload(payload, known);
    return text === '' ? head : `${head} {${text}}`;
  };
  switch (effect.kind) {
    case 'report':
      return `↑ ${briefEvent(effect.event)}`;
    case 'send':
      return `→ ${known.child(effect.to)}: ${briefEvent(effect.event)}${effect.ms === undefined ? '' : ` in ${effect.ms} ms`}`;
    case 'start':
      return withNews(`▶ ${known.child(effect.id)}`, effect.input);
    case 'stop':
      return `■ ${known.child(effect.id)}`;
    case 'arm': {
      const delay = eventName(effect.timer).replace('after ', '');
      return known.hasLength(delay) ? `⏱ ${delay} ${effect.ms} ms` : `⏱ ${delay}`;
    }
    case 'disarm':
      return undefined;
    case 'emit':
      return `! ${briefEvent(effect.event)}`;
    case 'act':
      return withNews(effect.action, effect.params);
  }
}

/** What the tables of a machine need to know of its samples. */
interface Reading extends Pick<Known, 'child' | 'hasLength'> {
  readonly begun: (input: string) => Context;
}

/** What follows, without what is kept: edges with the same end share a row. */
function endOf(edge: Edge, { begun, child, hasLength }: Reading): readonly [to: string, effects: string] {
  if (!hasEffect(edge)) return ['(ignored)', ''];
  const { after, effects } = edge.macrostep;
  const known = { child, hasLength, begun: begun(edge.input), now: after.context };
  const texts = effects
    .filter((effect) => effect.kind !== 'stop' || (effect.id !== edge.sample.child && after.status === 'active'))
    .flatMap((effect) => effectText(effect, known) ?? []);
  const stays = leavesOf(after) === leavesOf(edge.from.snapshot);
  return [stays ? '·' : leavesOf(after), texts.map(code).join(' ')];
}

/** Context fields that some of these edges change, with what they become. */
function keptBy(edges: readonly Edge[]): string {
  const kept = new Map<string, Set<string>>();
  for (const { macrostep } of edges) {
    const then = (macrostep.before?.context ?? {}) as Context;
    if (macrostep.after.context === then) continue;
    for (const [key, value] of Object.entries(macrostep.after.context as Context)) {
      if (Object.is(then[key], value) || isDeepStrictEqual(then[key], value)) continue;
      kept.set(key, (kept.get(key) ?? new Set()).add(brief(value)));
    }
  }
  return [...kept].map(([key, values]) => code(`${key} = ${few(values)}`)).join(' ');
}

type AbstractContext = State['abstractContext'];

/** The rows of each sample on which something happens in this state. */
function rowsOf(edges: readonly Edge[], reading: Reading): Map<SampleEvent, readonly string[]> {
  const wanted = new Set(edges.filter(hasEffect).map(({ sample }) => sample));
  const rows = new Map<SampleEvent, readonly string[]>();
  for (const [sample, same] of Map.groupBy(edges, ({ sample }) => sample)) {
    if (!wanted.has(sample)) continue;
    const groups = [...Map.groupBy(same, (edge) => endOf(edge, reading).join('\n')).values()];
    const row = (group: readonly Edge[]) => {
      const [to, effects] = group[0] === undefined ? ['', ''] : endOf(group[0], reading);
      const others = groups.filter((other) => other !== group).flat();
      const when = groups.length === 1 ? '' : condition(abstractContextsOf(group), abstractContextsOf(others));
      return `| ${code(sample.label)} | ${when} | ${to} | ${effects} | ${keptBy(group)} |`;
    };
    rows.set(sample, groups.map(row));
  }
  return rows;
}

const abstractText = oncePer(({ abstractContext }: State) => JSON.stringify(abstractContext));

/** The different abstract contexts of these edges' sources. */
const abstractContextsOf = (edges: readonly Edge[]): AbstractContext[] => [
  ...new Map(edges.map(({ from }) => [abstractText(from), from.abstractContext])).values(),
];

/** What the state ignores: by type where no payload makes a difference. */
function ignoredIn(edges: readonly Edge[]): string[] {
  const sent = edges.filter(({ sample }) => sample.by === 'event');
  const wanted = new Set(sent.filter(hasEffect).map(({ sample }) => sample));
  const types = new Set(wanted.values().map(({ event }) => event.type));
  const sampleEvents = [...new Set(sent.map(({ sample }) => sample)).difference(wanted)];
  return [...new Set(sampleEvents.map(({ label, event }) => (types.has(event.type) ? label : event.type)))];
}

const table = (rows: readonly string[]): string[] =>
  rows.length === 0
    ? []
    : ['| event | only if | next state | effects | context |', '|---|---|---|---|---|', ...rows, ''];

/** Samples that have the same rows in every state: the machine's root handles them. */
function sameInEveryState(
  tables: readonly ReadonlyMap<SampleEvent, readonly string[]>[],
): ReadonlyMap<SampleEvent, readonly string[]> {
  const [first, ...others] = tables;
  const same = ([sample, rows]: readonly [SampleEvent, readonly string[]]) =>
    others.every((other) => isDeepStrictEqual(other.get(sample), rows));
  return new Map(others.length < 2 ? [] : [...(first ?? [])].filter(same));
}

function section(state: string, edges: readonly Edge[], rows: readonly string[]): string[] {
  const lines = [`### ${state}`, ''];
  const tags = new Set(edges[0]?.from.snapshot._nodes.flatMap((node) => node.tags));
  if (tags.size > 0) lines.push(`Tagged ${[...tags].map(code).join(' ')}.`, '');
  lines.push(...table(rows));
  const unwanted = ignoredIn(edges);
  if (unwanted.length > 0) lines.push(`Ignored: ${unwanted.map(code).join(' ')}`, '');
  return lines;
}

function readingOf({ samples, structure, simulator }: StateGraph): Reading {
  const invoked = new Set(structure.invokes.map(({ id }) => id));
  return {
    begun: (input) => Object(samples.inputs[input]) as Context,
    child: (id) => (invoked.has(id) ? id : (samples.abstractChildId?.(id) ?? id)),
    hasLength: (delay) => simulator.machine.implementations.delays[delay] !== providedDelay,
  };
}

/** Tells whether an edge of a changed machine would add a row to the table of this one. */
export function addsRowTo(graph: StateGraph): (edge: Edge) => boolean {
  const reading = readingOf(graph);
  const rowOf = (edge: Edge) => [leavesOf(edge.from.snapshot), edge.sample.label, ...endOf(edge, reading)].join('\n');
  const rows = new Set(graph.edges.filter(hasEffect).map(rowOf));
  return (edge) => hasEffect(edge) && !rows.has(rowOf(edge));
}

/** The table as Markdown. The same machine and samples give the same bytes. */
export function goldenTable(name: string, graph: StateGraph): string {
  const { samples, initial, edges, structure } = graph;
  const reading = readingOf(graph);
  const byState = Map.groupBy(edges, ({ from }) => leavesOf(from.snapshot));
  const order = new Map(structure.states.map((state, n) => [state, n]));
  const place = (state: string) => order.get(state.split(' + ')[0] ?? '') ?? order.size;
  const finals = [
    ...new Set(
      graph.states.filter(({ snapshot }) => snapshot.status === 'done').map((state) => leavesOf(state.snapshot)),
    ),
  ];
  const states = [...byState.keys()].sort((a, b) => place(a) - place(b) || a.localeCompare(b));
  const tables = new Map(states.map((state) => [state, rowsOf(byState.get(state) ?? [], reading)]));
  const everywhere = sameInEveryState([...tables.values()]);
  const { description } = graph.simulator.machine.root;
  const files = filesOf(name);
  return [
    `# ${name}`,
    '',
    ...(description === undefined ? [] : [description, '']),
    `[The definition as JSON](${name}.json), to paste into Stately's tools. In a clone: [the source](../../src/machines/${files}.machine.ts),`,
    `and [the path test](../../test/paths/${files}.test.ts) with [its samples and invariants](../../test/paths/${files}.samples.ts).`,
    '',
    `![${name}](${name}.svg)`,
    '',
    'Generated by `npm run generate` from the machine and its samples; a path test fails if it is out of date.',
    '',
    '## Invariants',
    '',
    'Each is checked on every transition below, and on every ignored event.',
    '',
    ...samples.invariants.map(({ clause, says }) => `- **${clause}** ${says}`),
    '',
    '## Initial states',
    '',
    ...initial.map(({ input, state, macrostep }) => {
      const effects = macrostep.effects.flatMap(
        (effect) => effectText(effect, { ...reading, begun: reading.begun(input), now: macrostep.after.context }) ?? [],
      );
      return `- ${input}: ${leavesOf(state.snapshot)} ${effects.map(code).join(' ')}`;
    }),
    '',
    '## Transitions',
    '',
    '`↑` report to the parent, `→` send, `▶` start an effect or child, `■` stop it, `⏱` start a timer, `·` same state.',
    'Every state also ignores results of effects that do not run, and timers that were not started; they are left out here.',
    'So is what stops when a final state is reached.',
    '',
    ...(everywhere.size === 0 ? [] : ['### In every state', '', ...table([...everywhere.values()].flat())]),
    ...states.flatMap((state) => {
      const own = [...(tables.get(state) ?? [])].filter(([sample]) => !everywhere.has(sample));
      return section(
        state,
        byState.get(state) ?? [],
        own.flatMap(([, rows]) => rows),
      );
    }),
    '### Final states',
    '',
    finals
      .sort((a, b) => place(a) - place(b))
      .map(code)
      .join(' '),
    '',
  ].join('\n');
}

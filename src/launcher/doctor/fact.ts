/** The result of one check of a mesh: it passed, failed, or could not be made. */
import type { NatsConnection } from '@nats-io/nats-core';
import type { Numbers } from '../../domain/daemon/numbers.ts';
import type { DataOf } from '../../domain/wire/rail.ts';
import type { CheckName } from './checks.ts';
import type { Way } from './mesh-commands.ts';

export interface Fact {
  readonly name: CheckName;
  readonly value: unknown;
  /** Milliseconds since the epoch. */
  readonly askedAt: number;
  /** Null if the check could not be made. */
  readonly ok: boolean | null;
  /** For people: what this means, or what is wrong. */
  readonly words: string;
  /** What the daemon told of each member on the way, for `cotal status`. Like `words`, it is not in the JSON. */
  readonly members?: DataOf<'owed'>['members'];
  /** Only in `store.space`: the `--max-store` to advise, in bytes. */
  readonly wantedBytes?: number;
  /** The start of `words`, before the agents that it lists. `cotal status` builds its own lines from this and `value`. */
  readonly heading?: string;
  /** How many agents `value` leaves out. */
  readonly unlisted?: number;
  /** The lines of `words` after its heading. */
  readonly warnings?: readonly Warning[];
}

/** With an `agent`, the text continues a sentence that begins with its name. */
export type Warning = { readonly agent?: string; readonly text: string };

export interface FactOptions {
  readonly root: string;
  readonly space: string;
  readonly numbers: Numbers;
  readonly way: Way;
  /** Whether `cotal doctor --fix` has just run, so that it is not advised again. */
  readonly isRepaired?: boolean;
}

export const fact = (name: CheckName, ok: boolean | null, value: unknown, words: string): Fact => ({
  name,
  value,
  askedAt: Date.now(),
  ok,
  words,
});

/** A check whose words are a heading, a colon and a list of agents. */
export const listFact = (name: CheckName, ok: boolean, value: unknown, heading: string, list: string): Fact => ({
  ...fact(name, ok, value, `${heading}:${list}`),
  heading,
});

/** Adds a line for each warning to the words of a check that has only a heading. */
export function withWarnings(headed: Fact, warnings: readonly Warning[]): Fact {
  const lines = warnings.map(({ agent, text }) => `\n! ${agent === undefined ? text : `${agent} ${text}`}`);
  return { ...headed, heading: headed.words, warnings, words: headed.words + lines.join('') };
}

/** The fields of a check's value; none if it has no value, or was not made. */
export const valueIn = <Value>(facts: readonly Fact[], name: CheckName): Partial<Value> =>
  facts.find((each) => each.name === name)?.value ?? {};

/** The host name of another container in which the mesh runs, according to these checks. */
export const hostIn = (facts: readonly Fact[]): string | undefined =>
  valueIn<{ host: string }>(facts, 'broker.process').host;

/** An open connection. `publicKey` is that of its credential; undefined in open mode. */
export type Opened = { connection: NatsConnection; publicKey: string | undefined };

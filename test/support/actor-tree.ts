/** The tree of actors as it is drawn and as it runs, both as lines: `parent → child`, and `program: root`. */

import { vi } from 'vitest';
import { Actor, type AnyActorRef } from 'xstate';
import { type Supervised, supervision } from '../../scripts/diagrams/supervision.ts';
import { catalogue } from '../../src/machines/catalogue.ts';

const isMachine = (name: string): boolean => catalogue.some((entry) => entry.name === name);

/** What is no machine has no actor, so its children are roots. */
function linesOf({ name, children = [], isChartOnly }: Supervised, place: string): string[] {
  if (isChartOnly) return [];
  if (!isMachine(name)) return children.flatMap((child) => linesOf(child, place));
  return [`${place} ${name}`, ...children.flatMap((child) => linesOf(child, `${name} →`))];
}

export const drawnTree = (): string[] =>
  [...new Set(supervision.flatMap(({ name, roots }) => roots.flatMap((root) => linesOf(root, `${name}:`))))].sort();

const machineOf = (actor: AnyActorRef): string | undefined => (actor as { logic?: { id?: string } }).logic?.id;

/** Notes every machine that starts in this process, also one that no inspector is given. */
export function watchRunningTree() {
  const seen = new Set<string>();
  let program = '(no program)';
  const { start } = Actor.prototype;
  const spy = vi.spyOn(Actor.prototype, 'start').mockImplementation(function (this: Actor<never>) {
    const name = machineOf(this);
    // The machines of an embedded part run below an effect.
    const parent = this._parent && machineOf(this._parent) === undefined ? this._parent._parent : this._parent;
    if (name !== undefined) seen.add(parent ? `${machineOf(parent)} → ${name}` : `${program}: ${name}`);
    return start.call(this);
  });
  return {
    lines: () => [...seen].sort(),
    has: (line: string) => seen.has(line),
    add: (line: string) => void seen.add(line),
    /** Roots that start during `work` belong to this program. */
    async during<T>(name: string, work: () => Promise<T>): Promise<T> {
      program = name;
      return work().finally(() => {
        program = '(no program)';
      });
    },
    stop: () => spy.mockRestore(),
  };
}

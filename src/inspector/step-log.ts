/** Logs every step of every state machine, at level debug. */
import { type ShownEvent, shownEvent, shownId, shownName } from '../domain/inspector/show.ts';
import type { Journal } from '../services/ports.ts';
import { leavesOf } from './ring.ts';
import type { Step, Tap } from './tap.ts';

/** Leaves out events that were ignored. */
export function logSteps(tap: Tap, journal: Journal): () => void {
  return tap.listen({
    stepped: (step) => {
      if (!step.ignored) journal.tell('machine.stepped', factsOf(step));
    },
  });
}

const factsOf = ({ actor, event, facts, before, after, asked, said }: Step) => ({
  machine: actor.machine,
  actor: shownId(actor.id),
  on: shownEvent(event),
  ...(facts.length === 0 ? {} : { facts: facts.map((fact): ShownEvent => shownEvent(fact)) }),
  from: leavesOf(before?.value),
  to: leavesOf(after.value),
  ...(asked.length === 0 ? {} : { asked: asked.map(shownName) }),
  ...(said.length === 0 ? {} : { said: said.map(({ to, event: told }) => `${shownName(to)}: ${told.type}`) }),
});

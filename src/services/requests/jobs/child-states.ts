/** Looks up what has become of child jobs among the posts of their recipients. */
import { nameOf } from '../../../domain/client/thread.ts';
import { type Member, principalOf } from '../../../domain/names.ts';
import type { PostState } from '../../../domain/wire/ops/jobs.ts';
import { NAMED_MAX } from '../../../domain/wire/ops/limits.ts';
import type { Child } from '../../children/child-index.ts';
import { lifecycleOf } from '../operation.ts';
import type { PeriodParts } from '../period-parts.ts';
import { sentStates } from './post-states.ts';

/** The state of each of the asker's children. One that was not posted, or had no recipient, is left out. */
export async function childStates(
  ports: PeriodParts,
  asker: Member,
  children: readonly Child[],
): Promise<Map<Child, PostState['state']>> {
  const found = new Map<Child, PostState['state']>();
  for (const [to, all] of Map.groupBy(children, (child) => child.to)) {
    if (to === undefined) continue;
    const sender = await lifecycleOf(ports, principalOf(asker));
    while (all.length > 0) {
      const part = all.splice(0, NAMED_MAX);
      const { states } = await sentStates(ports, sender, { to: nameOf(to), seqs: part.map(({ seq = 0 }) => seq) });
      for (const [at, child] of part.entries()) found.set(child, states[at]?.state ?? 'unknown');
    }
  }
  return found;
}

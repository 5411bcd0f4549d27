/** Looks up what has become of child jobs among the posts of their recipients. */
import { nameOf } from '../../../domain/client/agent-names.ts';
import { type Member, principalOf } from '../../../domain/names.ts';
import type { PostState } from '../../../domain/wire/ops/jobs.ts';
import { NAMED_MAX } from '../../../domain/wire/ops/limits.ts';
import type { Child } from '../../children/child-index.ts';
import { directAddress } from '../direct.ts';
import { lifecycleOf } from '../operation.ts';
import type { PeriodParts } from '../period-parts.ts';
import { postedStates } from './post-states.ts';

/**
 * The state of each of the asker's children. One that was not posted, or had no recipient, is left out.
 * @param isAbsent Whether the child is known to be in the history, and neither pending nor parked. Its post is then not read.
 */
export async function childStates(
  ports: PeriodParts,
  asker: Member,
  children: readonly Child[],
  isAbsent: (child: Child) => boolean = () => false,
): Promise<Map<Child, PostState['state']>> {
  const found = new Map<Child, PostState['state']>();
  for (const [to, all] of Map.groupBy(children, (child) => child.to)) {
    if (to === undefined) continue;
    const sender = await lifecycleOf(ports, principalOf(asker));
    const { absent = [], unknown = [] } = Object.groupBy(all, (child) => (isAbsent(child) ? 'absent' : 'unknown'));
    if (absent.length > 0) {
      const { agent } = await directAddress(ports, principalOf(asker), { name: nameOf(to) });
      for (const child of absent)
        found.set(child, (child.seq ?? 0) > (agent?.joinCursor ?? Infinity) ? 'absent' : 'gone');
    }
    while (unknown.length > 0) {
      const part = unknown.splice(0, NAMED_MAX);
      const { states } = await postedStates(ports, sender, { to: nameOf(to), seqs: part.map(({ seq = 0 }) => seq) });
      for (const [at, child] of part.entries()) found.set(child, states[at]?.state ?? 'unknown');
    }
  }
  return found;
}

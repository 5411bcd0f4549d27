/**
 * Fits the advice to start a mesh to how the mesh runs. Beside a `cotal up` in the foreground, a second one is refused.
 * A mesh in the background needs `--detach`.
 */
import type { RecordedProcess } from '../../domain/launcher/process-record.ts';
import { isStandby } from '../../services/local/broker/saved-settings.ts';
import { upLockPath } from '../../services/local/processes/mesh-locks.ts';
import { holderOf } from '../../services/local/processes/reservation.ts';
import { isContainerCommand } from '../container.ts';
import { type Fact, hostIn } from './fact.ts';

/** How to run a stopped daemon or manager alone. `cotal down` removes the daemon's credential. */
export const startAlone = (what: RecordedProcess): string =>
  what === 'manager' ? '"cotal manager"' : '"cotal doctor --fix" followed by "cotal deliver"';

/** Adds the step that has to come before an advised `cotal up`, unless the advice stops the whole mesh anyway. */
export const forForeground = (advice: string, pid: number): string =>
  advice.includes('"cotal up') && !advice.includes('"cotal down"')
    ? `${advice}; before any "cotal up", stop the one in the foreground (pid ${pid}) with Ctrl-C`
    : advice;

/** Whether the broker runs and no `cotal up` does. False for a container's command, in a standby's folder, and beside an embedding program. */
export function isDetached(facts: readonly Fact[], root: string): boolean {
  const hasBroker = facts.some(({ name, ok }) => ok && /^broker\.(process|answers)$/.test(name));
  const isEmbedded = facts.some(({ value }) => Object(value).embedded);
  const isElsewhere = hostIn(facts) !== undefined || isStandby(root) || isContainerCommand(process.pid);
  return hasBroker && !isEmbedded && !isElsewhere && holderOf(upLockPath(root)) === undefined;
}

/** Adds `--detach` to each advised `cotal up`. One in the foreground would stop the whole mesh when its terminal is closed. */
export const forDetached = (advice: string): string => advice.replace(/"cotal up(?! --detach)/g, '$& --detach');

/** Describes a lease row: who holds the lease, and whether it is valid. */
import { terminalText } from '../../domain/terminal-text.ts';
import { version } from '../../services/local/processes/version.ts';
import type { Plane } from '../../services/nats/rails/serving-probe.ts';
import type { CheckName } from './checks.ts';
import { type Fact, fact } from './fact.ts';

/**
 * A row that is older than its lifetime proves nothing, so `ok` is null. A store that accepts no writes keeps expired
 * rows.
 */
export function leaseFact(name: CheckName, lease: Plane['lease'], usualTtlMs: number): Fact {
  if (lease.kind === 'unknown') return fact(name, null, null, `unknown: ${lease.why}`);
  if (lease.kind === 'absent') return fact(name, false, null, 'no lease: nobody is serving');
  if (lease.kind === 'unreadable') return fact(name, false, lease, 'the lease is invalid');
  if (lease.isPostdated) {
    return fact(name, null, lease, `unknown: the broker's clock was set back since ${lease.holder} renewed the lease`);
  }
  const age = `renewed ${Math.round(lease.ageMs / 1000)} s ago`;
  const { ttlMs = usualTtlMs } = lease;
  if (lease.ageMs > ttlMs) {
    const life = `it lasts ${Math.round(ttlMs / 1000)} s`;
    return fact(name, null, lease, `unknown: the lease of ${lease.holder} was ${age}, but ${life}`);
  }
  return fact(
    name,
    lease.ready,
    lease,
    `held by ${lease.holder}, ${lease.ready ? 'ready' : 'not ready'}, ${age}${versionWarning(lease.version)}`,
  );
}

/** After an upgrade of the package, a process runs the old code until it is restarted. */
function versionWarning(theirs: string | undefined): string {
  const ours = version();
  if (theirs === ours) return '';
  const runs = terminalText(theirs ?? '0.7.0 or earlier');
  return `\n! it runs plane3 ${runs}, but this command is ${ours}; after an upgrade, restart it`;
}

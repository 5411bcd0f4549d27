/** The daemon's process record, by which `cotal down` finds it. A daemon without a workspace that it can write has none. */
import type { Fence } from '../fence.ts';
import { processRecord } from '../local/process-record.ts';
import { isReadOnly } from '../local/workspace.ts';
import type { ProcessRecord } from '../ports.ts';
import type { Start } from './start.ts';

export interface DaemonRecord extends Omit<ProcessRecord, 'write'> {
  /**
   * Writes only while the lease is held: a daemon that was frozen past its lease must not overwrite the record of its
   * successor.
   */
  write(): void;
}

export function daemonRecord({ space, start, fence }: { space: string; start: Start; fence: Fence }): DaemonRecord {
  let own: ProcessRecord | undefined;
  const record = (): ProcessRecord | undefined => {
    const { root } = start;
    if (own === undefined && root !== undefined && !isReadOnly(root))
      own = processRecord({ root, what: 'delivery', space });
    return own;
  };
  return {
    begin: () => record()?.begin(),
    write: () => record()?.write(() => fence.holds()),
    leave: () => record()?.leave(),
    remove: () => record()?.remove(),
  };
}

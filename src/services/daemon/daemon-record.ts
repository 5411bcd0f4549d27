/**
 * The file in the workspace that identifies the daemon's process, so that `cotal down` can find it. No file is written if the
 * daemon has no workspace, or a read-only one.
 */
import type { Fence } from '../fence.ts';
import { processRecord } from '../local/processes/process-record.ts';
import { isReadOnly } from '../local/workspace/workspace.ts';
import type { ProcessRecord } from '../ports.ts';

export interface DaemonRecord extends Omit<ProcessRecord, 'write'> {
  /**
   * Writes the file that identifies the daemon's process, but only while the lease is held. If a daemon was frozen until its
   * lease expired, it must not overwrite the file of the daemon that has taken over.
   */
  write(): void;
}

export function daemonRecord(of: { space: string; rootOf(): string | undefined; fence: Fence }): DaemonRecord {
  const { space, rootOf, fence } = of;
  let own: ProcessRecord | undefined;
  const record = (): ProcessRecord | undefined => {
    const root = rootOf();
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

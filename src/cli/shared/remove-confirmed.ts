/** A command that reads INBOX itself takes each entry for a pending post. So it first has the daemon remove the confirmed ones. */
import { setTimeout as pause } from 'node:timers/promises';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { askAdmin, whyNot } from './admin-rail.ts';
import { type Opened, withConnection } from './open-mesh.ts';
import { plural } from './table.ts';
import type { Workspace } from './workspace.ts';

const POLL_MS = 100;
/** The daemon answers from its memory. A command that only shows counts waits no longer than this in all. */
const ANSWER_MS = 3_000;

/**
 * Returns why confirmed entries may be left; undefined if none is.
 * @param progress If it throws, the wait ends.
 */
export async function removeConfirmed(
  workspace: Workspace,
  progress: (step: string) => void,
  mostMs: number = ANSWER_MS,
): Promise<string | undefined> {
  const ask = async (opened: Opened): Promise<string | undefined> => {
    const deadline = performance.now() + mostMs;
    for (let begun = false; performance.now() < deadline; begun = true) {
      progress('removing confirmed posts');
      const answer = await askAdmin({ ...opened, space: workspace.space, timeoutMs: ANSWER_MS }, 'removeConfirmed', {
        begun,
      });
      if (answer.kind !== 'answered') return whyNot(answer);
      const { more, failed } = answer.data;
      if (!more) return failed === 0 ? undefined : `the broker fails to remove those of ${plural(failed, 'member')}`;
      await pause(POLL_MS);
    }
    return `the delivery daemon has not removed them within ${mostMs / 1_000} s`;
  };
  return withConnection(workspace, 'manager', ask).catch((error: unknown) => {
    if (!(error instanceof Plane3Error)) throw error;
    return error.message;
  });
}

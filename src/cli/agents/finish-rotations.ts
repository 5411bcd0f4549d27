/** The part of `cotal doctor --fix` that needs the permissions of a manager. */
import { messageOf } from '../../domain/errors/catalogue.ts';
import { finishRotation } from '../../manager/agents.ts';
import { interruptedRotations } from '../../services/local/keys/unfinished.ts';
import { withWorkstation } from '../shared/ask-manager.ts';
import type { Workspace } from '../shared/workspace.ts';

/** @returns One line for each rotation that was interrupted. */
export async function finishRotations(workspace: Workspace): Promise<string[]> {
  const done: string[] = [];
  for (const principal of interruptedRotations(workspace)) {
    const line = await withWorkstation(workspace, (station) => finishRotation(station, principal)).then(
      (isFinished) =>
        isFinished
          ? `finished the rotation of ${principal}; start it again, and if it runs elsewhere: cotal agent export ${principal}`
          : `forgot the rotation of ${principal}, which is retired`,
      (error: unknown) => `could not finish the rotation of ${principal}: ${messageOf(error)}`,
    );
    done.push(line);
  }
  return done;
}

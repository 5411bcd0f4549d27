/** The part of `cotal doctor --fix` that finishes interrupted adds. */
import { messageOf } from '../../domain/errors/catalogue.ts';
import { addAgent } from '../../manager/agents.ts';
import { interruptedAdds } from '../../services/keys/interrupted-adds.ts';
import { AddNotes } from '../../services/local/keys/add-notes.ts';
import { withWorkstation } from '../shared/ask-manager.ts';
import type { Workspace } from '../shared/workspace.ts';

/** @returns One line for each add that was interrupted. */
export async function finishAdds(workspace: Workspace): Promise<string[]> {
  if (new AddNotes(workspace).abandoned().length === 0) return [];
  return withWorkstation(workspace, async (station) => {
    const done: string[] = [];
    for (const { principal, grant } of await interruptedAdds(workspace.root, station.ports)) {
      const [owner, name = ''] = principal.split('.');
      const line = await addAgent(station, { ...grant, owner, name }).then(
        () => `finished adding ${principal}`,
        (error: unknown) => `could not finish adding ${principal}: ${messageOf(error)}`,
      );
      done.push(line);
    }
    return done;
  }).catch((error: unknown) => [`could not look for interrupted adds: ${messageOf(error)}`]);
}

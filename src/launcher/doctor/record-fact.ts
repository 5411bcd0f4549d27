/**
 * Checks that agent commands and manually started daemons find the broker, by the workspace or by this machine's mesh
 * registry.
 */
import { describeError } from '../../domain/errors/catalogue.ts';
import { recordFor } from '../../services/local/broker/own-record.ts';
import { namedServers } from '../../services/local/broker/saved-settings.ts';
import { realFolder } from '../../services/local/processes/processes.ts';
import { type Fact, fact } from './fact.ts';

const NAME = 'mesh.record';

/** `address` is the recorded URL of the broker, if there is one. */
export function recordFact(of: { root: string; space: string; isUp: boolean }): { fact: Fact; address?: string } {
  try {
    const record = recordFor(of);
    const named = record === undefined ? namedServers(of)?.url : undefined;
    if (named !== undefined) return { fact: fact(NAME, true, { url: named }, `this workspace names ${named}`) };
    if (record === undefined) {
      return { fact: fact(NAME, of.isUp ? false : null, null, 'this mesh is not recorded on this machine') };
    }
    const { url, root } = record;
    if (realFolder(root) !== realFolder(of.root)) {
      return { fact: fact(NAME, false, { root }, `commands for space ${of.space} use another workspace, ${root}`) };
    }
    return { fact: fact(NAME, true, { url }, `recorded at ${url}`), address: url };
  } catch (error) {
    return { fact: fact(NAME, false, null, describeError(error).message) };
  }
}

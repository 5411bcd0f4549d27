/** Finds the agents that exist on the mesh without a credential, because their add in this workspace was interrupted. */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { headKey, headSchema } from '../../domain/manager/auth-rows.ts';
import { readJson, shaped } from '../../domain/wire/message.ts';
import { buckets } from '../../domain/wire/subjects.ts';
import { AddNotes, type BegunAdd } from '../local/keys/add-notes.ts';
import { describeFailure } from '../nats/connection/driver-errors.ts';
import { readGuardedRow } from '../nats/rows/rows.ts';
import type { Ledger } from './unknown-credentials.ts';

/** @param principal Default: all agents. @throws Plane3Error `agent.list` */
export async function interruptedAdds(root: string, ledger: Ledger, principal?: string): Promise<BegunAdd[]> {
  const { space } = ledger;
  const notes = new AddNotes({ root, space });
  const found: BegunAdd[] = [];
  for (const add of notes.abandoned(principal)) {
    const key = headKey(add.principal);
    const row = await readGuardedRow({ connection: ledger.connection(), bucket: buckets(space).auth, key });
    if (row.kind === 'failed') throw new Plane3Error('agent.list', { what: key, reason: describeFailure(row.failure) });
    const head = row.kind === 'found' ? shaped(headSchema, readJson(row.data)) : undefined;
    if (head?.state === 'active' && head.lifecycleUid === add.lifecycleUid && !notes.hasFile(add)) found.push(add);
  }
  return found;
}

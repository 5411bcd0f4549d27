/** An entry without a copy counts as confirmed once the mark has passed it. So no step may pass one that it has not seen. */
import { expect, it } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { pendingFor } from '../../../src/services/requests/backlog/pending-for.ts';
import { aside, type Reader, receiveAfterRestart, receiveAll, restart, scan } from '../../support/pending.ts';
import { ann, range, startReader, turn } from '../../support/reader.ts';

it('an older post arrives, though the count that would reveal its entry gets no answer', async () => {
  const before = await startReader();
  await before.store(1);
  const reader = await restart(before);
  await reader.store(2);
  reader.faults.silent('entries.counts', 1);
  expect(await receiveAll(reader)).toEqual([1, 2]);
});

it('a post arrives, though its member’s grant is written again during the recovery', async () => {
  const reader = await startReader();
  const { store, faults, lane, grant } = reader;
  await store(1);
  const release = faults.hold('rows.acl', 1);
  const recovering = lane();
  await turn();
  grant(ann);
  await turn();
  release();
  await recovering;
  await store(2);
  expect(await receiveAll(reader)).toEqual([1, 2]);
});

/** Post 1 is withheld, because the membership row of its channel cannot be read. The later posts were handed off. */
async function withheld(posts: number) {
  const reader = await startReader({ scanFrom: 1, window: 1_000 });
  reader.writeRow('broken', { state: 'nonsense' });
  await reader.store(1, { channel: 'broken', generation: 2 });
  await reader.store(range(2, posts)).then(reader.run);
  return reader;
}

const mend = ({ writeRow }: Reader) => writeRow('broken');

it('a withheld post is reported as pending', async () => {
  const { serving } = await withheld(2);
  const { members } = await pendingFor(serving.requests, { seq: 1 }, aside);
  expect(members).toMatchObject([{ member: memberKey(ann), state: 'pending' }]);
});

it('a withheld post arrives, though its lane has given up for want of a grant meanwhile', async () => {
  const reader = await withheld(2);
  reader.deleteAcl();
  await turn().then(reader.run);
  expect(await reader.mark()).toHaveProperty('givenUp');
  reader.grant(ann);
  mend(reader);
  expect(await receiveAfterRestart(reader)).toEqual([1, 2]);
});

it('a withheld post arrives after a scan, though lost entries make the numbers of entries and copies agree', async () => {
  const before = await withheld(510);
  await before.store(511);
  for (const seq of [2, 3]) before.broker.inbox.remove(seq);
  mend(before);
  const reader = await restart(before);
  await scan(reader);
  await reader.run();
  expect(reader.handed()).toContain(1);
});

/** The epoch that a daemon reads from the metadata of INBOX. */
import { expect, it } from 'vitest';
import { EPOCH_METADATA, epochMark } from '../../../src/domain/wire/epoch.ts';
import { RESTORE_METADATA } from '../../../src/domain/wire/saved-streams.ts';
import { RestoreMark } from '../../../src/services/nats/streams/restore-mark.ts';

async function markOf(metadata: object): Promise<RestoreMark> {
  const mark = new RestoreMark();
  await mark.read({ api: async () => ({ kind: 'reply', value: { config: { metadata } } }) }, 'main');
  return mark;
}

it('each rebuild and each restore begins an epoch of its own, which a restart keeps', async () => {
  const rebuilt = (time: number) => ({ [EPOCH_METADATA]: epochMark(time, 7) });
  const restored = (id: string) => ({ [RESTORE_METADATA]: id });
  const stores = [{}, rebuilt(1), rebuilt(2), restored('a-1'), restored('b-1'), { ...restored('a-1'), ...rebuilt(2) }];
  const epochs = async () => (await Promise.all(stores.map(markOf))).map(({ epoch }) => epoch);
  expect(new Set(await epochs()).size).toBe(stores.length);
  expect(await epochs()).toEqual(await epochs());
  expect([await markOf({}), await markOf(rebuilt(1))]).toMatchObject([
    { epoch: 0, earlierUpTo: 0 },
    { earlierUpTo: 7 },
  ]);
});

/** The epoch that a daemon reads from the metadata of INBOX. */
import { expect, it } from 'vitest';
import { EPOCH_METADATA, epochMark } from '../../../src/domain/wire/epoch.ts';
import { RESTORE_METADATA } from '../../../src/domain/wire/saved-streams.ts';
import { RestoreMark } from '../../../src/services/nats/streams/restore-mark.ts';

async function markOf(metadata: object): Promise<RestoreMark> {
  const mark = new RestoreMark();
  const api = async (_subject, _body, schema) => ({ kind: 'reply', value: schema.parse({ config: { metadata } }) });
  await mark.read({ api }, 'main');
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

it('copies name a restore by the first part of its id, and a rebuild names none', async () => {
  const stores = [{ [RESTORE_METADATA]: 'a1b2-c3-d4' }, { [EPOCH_METADATA]: epochMark(1, 7) }];
  expect((await Promise.all(stores.map(markOf))).map(({ value }) => value)).toEqual(['a1b2', undefined]);
});

it('a store keeps the epoch that 0.11.0 has given it, so that the keys of running clients outlast an upgrade', async () => {
  const stores = [{ [RESTORE_METADATA]: 'a-1' }, { 'plane3-epoch': '1.7' }];
  expect((await Promise.all(stores.map(markOf))).map(({ epoch }) => epoch)).toEqual([0xaa94b4088b06d, 0x800199d4b02c5]);
});

it.each([
  ['read', { kind: 'reply', value: { config: {} } }],
  ['read', { kind: 'refused', code: '10059', message: 'stream not found' }],
  ['read', { kind: 'denied', operation: 'publish', subject: 'any' }],
  ['silent', { kind: 'refused', code: '10008', message: 'JetStream system temporarily unavailable' }],
  ['silent', { kind: 'silent', why: 'timeout' }],
])('the mark of INBOX is %s if the broker answers %j', async (kind, answer) => {
  const api = async (subject: string) => (subject === 'STREAM.INFO.INBOX_main' ? answer : expect.fail(subject));
  expect(await new RestoreMark().read({ api }, 'main')).toMatchObject({ kind });
});

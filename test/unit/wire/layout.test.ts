import { describe, expect, it } from 'vitest';
import { describeDifference, differencesOf } from '../../../src/domain/wire/differences.ts';
import { memberConsumer, standingConsumers, streamLayouts } from '../../../src/domain/wire/layout.ts';

const member = { owner: 'local', actor: 'alice', uid: 'a'.repeat(26) };
const layout = (name: string) => streamLayouts({ space: 'main' }).find((each) => each.name === name);

describe('the layout of a space', () => {
  it('a space’s layout has each stream and bucket of the wire format once', () => {
    expect(streamLayouts({ space: 'main' }).map(({ name }) => name)).toEqual([
      'CHAT_main',
      'INBOX_main',
      'DLV_main',
      'EPT_REQ_main',
      'EPT_main',
      ...['presence', 'channels', 'members', 'acl', 'lanes', 'delivery', 'manager', 'auth'].map(
        (bucket) => `KV_cotal_${bucket}_main`,
      ),
    ]);
  });

  it('a space’s layout allows 100,000 consumers on every stream and bucket', () => {
    for (const { max_consumers } of streamLayouts({ space: 'main' })) expect(max_consumers).toBe(100_000);
  });

  it.each([
    ['CHAT_main', { retention: 'limits', max_msgs_per_subject: 10_000, allow_direct: true }],
    ['INBOX_main', { retention: 'limits', duplicate_window: 180e9, allow_direct: true, allow_atomic: true }],
    ['DLV_main', { retention: 'workqueue', allow_atomic: true }],
    ['EPT_REQ_main', { allow_msg_schedules: false }],
    ['EPT_main', { retention: 'limits', allow_msg_schedules: true }],
    ['KV_cotal_presence_main', { storage: 'memory', max_age: 6e9 }],
    ['KV_cotal_delivery_main', { max_age: 30e9, allow_msg_ttl: true, subject_delete_marker_ttl: 30e9 }],
    ['KV_cotal_manager_main', { max_age: 10e9 }],
    ['KV_cotal_members_main', { max_age: 0, allow_direct: true, max_msgs_per_subject: 1 }],
    ['KV_cotal_auth_main', { allow_direct: false }],
  ])('a space’s layout gives the stream %s the JetStream settings that the protocol requires', (name, expected) => {
    expect(layout(name)).toMatchObject(expected);
  });

  it('a space’s layout takes history, quota and replicas from the operator', () => {
    const asked = streamLayouts({ space: 'main', history: 5, quota: 7, replicas: 3 });
    expect(asked.find(({ name }) => name === 'CHAT_main')?.max_msgs_per_subject).toBe(5);
    expect(asked.find(({ name }) => name === 'INBOX_main')?.metadata).toEqual({
      'plane3-quota': '7',
      'plane3-quota-after': '0',
    });
    expect(new Set(asked.map(({ num_replicas }) => num_replicas))).toEqual(new Set([3]));
  });

  it('a space’s JetStream consumers are configured to redeliver without limit after a fixed ack deadline', () => {
    const configs = [...standingConsumers('main'), memberConsumer('main', member)].map(({ config }) => config);
    for (const config of configs) {
      expect(config).not.toHaveProperty('backoff');
      const ackWait = config.durable_name === 'timerw_main' ? 10e9 : 60e9;
      expect(config).toMatchObject({ ack_policy: 'explicit', ack_wait: ackWait, max_deliver: -1 });
    }
    expect(configs.at(-1)).toMatchObject({
      durable_name: `dlv_local-alice-${member.uid}`,
      filter_subject: `cotal.main.dlv.local.alice.${member.uid}.>`,
      sample_freq: '100',
    });
  });
});

describe('stream settings on the broker', () => {
  const told = (have: object, wanted: object) => differencesOf('stream X', have, wanted).map(describeDifference);

  it('a stream setting that differs from the space’s layout is reported with its name, actual value and wanted value', () => {
    expect(told({ a: 1, subjects: ['x'] }, { a: 2, subjects: ['x', 'y'] })).toEqual([
      'stream X: a is 1, wanted 2',
      'stream X: subjects is ["x"], wanted ["x","y"]',
    ]);
  });

  it('the check of a stream’s settings treats a field that the broker left out as false, zero or empty', () => {
    expect(told({}, { off: false, none: 0, list: [], text: '' })).toEqual([]);
    expect(told({}, { on: true, max_age: 5e9, storage: 'file' })).toEqual([
      'stream X: on is false, wanted true',
      'stream X: max_age is none, wanted 5 s',
      'stream X: storage is not set, wanted file',
    ]);
  });

  it('the check of a stream’s settings ignores fields and metadata that the space’s layout does not specify', () => {
    expect(
      told(
        { sealed: false, allow_msg_schedules: true, metadata: { _nats: '1', ours: 'x' } },
        { metadata: { ours: 'x' } },
      ),
    ).toEqual([]);
    expect(told({ metadata: { ours: 'y' } }, { metadata: { ours: 'x' } })).toEqual([
      'stream X: metadata ours is y, wanted x',
    ]);
  });
});

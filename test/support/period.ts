/** A serving period over the memory broker, without machines: its work is called by the test. */

import { type Numbers, numbers } from '../../src/domain/daemon/numbers.ts';
import { type Member, memberKey } from '../../src/domain/names.ts';
import { encodeEntry } from '../../src/domain/wire/entry.ts';
import { buckets, keySubject } from '../../src/domain/wire/subjects.ts';
import { type PeriodEvent, ServingPeriod } from '../../src/services/daemon/period.ts';
import { systemPause } from '../../src/services/local/processes/clock.ts';
import type { EntryToStore } from '../../src/services/ports.ts';
import type { Usage } from '../../src/services/reader/members/members.ts';
import { Tally } from '../../src/services/tally.ts';
import type { Unsettled } from '../../src/services/writer/fanout-work.ts';
import { MemoryBroker } from './memory/broker.ts';
import { ManualClock } from './memory/clock.ts';
import { memoryDeliveryPorts } from './memory/delivery-ports.ts';
import { Faults } from './memory/faults.ts';
import { MemoryJournal } from './memory/journal.ts';
import { encodeRow } from './memory/rows.ts';
import type { Pace } from './memory/wire.ts';

export const SPACE = 'main';
export const memberNamed = (actor: string): Member => ({
  owner: 'local',
  actor,
  uid: actor.padEnd(26, 'u').slice(0, 26),
});

export interface Bench {
  readonly clock: ManualClock;
  readonly broker: MemoryBroker;
  readonly faults: Faults;
  readonly journal: MemoryJournal;
  readonly tally: Tally;
  readonly news: PeriodEvent[];
  period(unsettled?: Unsettled): Promise<ServingPeriod>;
  grant(member: Member, allow?: string[]): void;
  post(from: string, channel: string, id: string): Uint8Array;
  entry(member: Member, of: { channel: string; seq: number; id: string; generation?: number }): EntryToStore;
}

export function bench(
  of: {
    window?: number;
    batchSize?: number;
    batchBytes?: number;
    /** With 1, as on a cluster, a step hands off all of a member's few entries at once. */
    maxSerialWrites?: number;
    quota?: number;
    scanFrom?: number;
    numbers?: Partial<Numbers>;
    /** What the states of all members may hold. */
    most?: Partial<Usage>;
    maxPayload?: number;
    isShortOfRoom?: () => boolean;
    pace?: Pace;
  } = {},
): Bench {
  const clock = new ManualClock();
  const broker = new MemoryBroker({
    clock,
    space: SPACE,
    ...(of.maxPayload === undefined ? {} : { maxPayload: of.maxPayload }),
  });
  const faults = new Faults();
  const journal = new MemoryJournal();
  const tally = new Tally();
  const news: PeriodEvent[] = [];
  let revision = 0;
  const post = (from: string, channel: string, id: string) =>
    encodeRow({
      id,
      ts: 1,
      space: SPACE,
      from: { id: from, name: from },
      channel,
      parts: [{ kind: 'text', text: id }],
    });
  return {
    clock,
    broker,
    faults,
    journal,
    tally,
    news,
    post,
    period: async (unsettled) => {
      const serving = new ServingPeriod({
        ports: memoryDeliveryPorts({
          broker,
          incarnation: 'inc',
          journal,
          tally,
          faults,
          batchBytes: of.batchBytes,
          maxSerialWrites: of.maxSerialWrites,
          ...(of.pace === undefined ? {} : { pace: of.pace }),
        }),
        setting: {
          space: SPACE,
          writerIdentity: 'local.delivery/inc',
          window: of.window ?? 256,
          batchSize: of.batchSize ?? 1_000,
          quota: of.quota ?? 1_000,
          scanFrom: of.scanFrom ?? 100,
          numbers: { ...numbers, ...of.numbers },
          ...{ most: of.most, isShortOfRoom: of.isShortOfRoom },
          clock,
          pause: systemPause,
          journal,
          tally,
          handlers: {},
        },
        tell: (each) => news.push(each),
        ...(unsettled === undefined ? {} : { unsettled }),
      });
      await serving.open();
      return serving;
    },
    grant: (member, allow = ['>']) => {
      broker.deliveries.add(member);
      const row = {
        name: member.actor,
        allowSubscribe: allow,
        issuedAllowSubscribe: ['>'],
        revision: ++revision,
        updatedAt: 1,
      };
      broker.acl.publish({ subject: keySubject(buckets(SPACE).acl, memberKey(member)), data: encodeRow(row) });
    },
    entry: (member, { channel, seq, id, generation = 0 }) => {
      const bytes = post('local.sender', channel, id);
      const reason = generation === 0 ? ('live-mention' as const) : ('durable-channel' as const);
      const entry = { channel, seq, reason, generation };
      return {
        member,
        key: memberKey(member),
        channel,
        data: encodeEntry(bytes, entry),
        id: `${memberKey(member)}/${id}`,
        entry,
        post: bytes,
      };
    },
  };
}

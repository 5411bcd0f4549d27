import { describe, expect, it } from 'vitest';
import { buckets, streams } from '../../../src/domain/wire/subjects.ts';
import { deleteRow, readRow, writeRow } from '../../../src/services/nats/rows/rows.ts';
import { texts } from '../../support/delivery/agent.ts';
import { countIn, PATIENCE } from '../../support/delivery/store.ts';
import { deliverySuite } from '../../support/delivery/suite.ts';
import { until } from '../../support/until.ts';

const CHANNEL = 'team.general';

describe('deduplication by the writer', () => {
  const suite = deliverySuite();

  it('two posts with the empty id both surface to a member that was away', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob')];
    await bob.join(CHANNEL);
    await alice.post(CHANNEL, { id: '', text: 'first' });
    await alice.post(CHANNEL, { id: '', text: 'second' });
    expect(texts(await bob.read(2))).toEqual(['first', 'second']);
  });

  it('a post that is sent twice with one id surfaces once', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob')];
    await bob.join(CHANNEL);
    await alice.post(CHANNEL, { id: 'same', text: 'once' });
    await alice.post(CHANNEL, { id: 'same', text: 'once' });
    await alice.post(CHANNEL, { text: 'end' });
    expect(texts(await bob.read(2))).toEqual(['once', 'end']);
    expect(texts(await bob.take(1, 1_000))).toEqual([]);
  });

  it('the stream CHAT deduplicates a repeated post id for two hours', async () => {
    const alice = await suite.agent('alice');
    const first = await alice.post(CHANNEL, { id: 'same' });
    expect(await alice.post(CHANNEL, { id: 'same' })).toBe(first);
    const daemon = await suite.mesh.connect('delivery');
    const info = await daemon.request(`$JS.API.STREAM.INFO.${streams(suite.mesh.space).chat}`, '', PATIENCE);
    expect(info.json()).toMatchObject({ config: { duplicate_window: 7_200e9 } });
  });

  it('posts with the same id all surface when their senders or channels differ', async () => {
    const [alice, carol, bob] = [await suite.agent('alice'), await suite.agent('carol'), await suite.agent('bob')];
    await bob.join(CHANNEL);
    await bob.join('ops');
    await alice.post(CHANNEL, { id: 'x', text: 'alice here' });
    await carol.post(CHANNEL, { id: 'x', text: 'carol here' });
    await alice.post('ops', { id: 'x', text: 'alice there' });
    expect(texts(await bob.read(3)).sort()).toEqual(['alice here', 'alice there', 'carol here']);
  });

  it.each([
    ['at its saved position', true, 'post 1'],
    ['at the earliest join if no position is saved', false, 'post 0'],
  ])(
    'the writer’s deleted JetStream consumer is recreated %s, with a warning and no duplicates',
    async (_, floor, from) => {
      const [alice, bob, carol] = [await suite.agent('alice'), await suite.agent('bob'), await suite.agent('carol')];
      await bob.join(CHANNEL);
      await carol.join(CHANNEL);
      await alice.post(CHANNEL, { text: 'one' });
      const delivery = await suite.mesh.connect('delivery');
      const { inbox, chat } = streams(suite.mesh.space);
      const lanes = { connection: delivery, bucket: buckets(suite.mesh.space).lanes, key: '=fanout' };
      // The writer looks after its first round, and then not for five seconds: it does not write the row again meanwhile.
      await until(
        async () => {
          const row = await readRow(lanes);
          return row.kind === 'found' && Buffer.from(row.data).toString().includes('"floor":1');
        },
        () => suite.running.state(),
      );
      await (floor ? writeRow({ ...lanes, value: { floor: 1 } }) : deleteRow(lanes));
      const removed = await delivery.request(`$JS.API.CONSUMER.DELETE.${chat}.fanout`, '', PATIENCE);
      expect(removed.json()).toMatchObject({ success: true });
      await until(
        () => suite.running.journal.count('fanout.remade') === 1,
        () => suite.running.state(),
      );
      const warning = `! delivery: the consumer "fanout" was missing; it was created again, starting at ${from}`;
      expect(suite.running.journal.lines()).toContain(warning);
      await alice.post(CHANNEL, { text: 'two' });
      expect(texts(await bob.read(2))).toEqual(['one', 'two']);
      expect(texts(await carol.read(2))).toEqual(['one', 'two']);
      await until(
        async () => (await countIn(delivery, inbox)) === 0,
        () => suite.running.state(),
      );
      expect(texts(await bob.take(1, 1_000))).toEqual([]);
    },
  );
});

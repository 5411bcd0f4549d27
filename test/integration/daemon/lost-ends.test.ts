/** Stores that lost their end and give sequences out again, and what comes late: nothing of it is taken for something else. */
import { readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { jetstreamManager } from '@nats-io/jetstream';
import { describe, expect, it, onTestFinished } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { encodeEntry, MEMBER_HEADER, WRITER_HEADER } from '../../../src/domain/wire/entry.ts';
import { entrySubject, streams } from '../../../src/domain/wire/subjects.ts';
import { publishOne } from '../../../src/services/nats/streams/batch.ts';
import { texts } from '../../support/delivery/agent.ts';
import { hasMark, owedTo, PATIENCE, passOver } from '../../support/delivery/store.ts';
import { deliverySuite } from '../../support/delivery/suite.ts';
import { connectAsAnybody } from '../../support/lease-history.ts';
import { blocksOf, recordsOf } from '../../support/store-files.ts';
import { until } from '../../support/until.ts';

const CHANNEL = 'team.general';
/** How long nats-server caches a file after its last read or write: `defaultCacheBufferExpiration` in filestore.go. */
const CACHE_EXPIRY_MS = 10_000;

describe('entries that are stored late', () => {
  const suite = deliverySuite({ env: { COTAL_DELIVERY_LANE_REST_MS: '200' } });

  it('an entry from the previous daemon that reaches INBOX after the takeover is still delivered', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob')];
    await bob.join(CHANNEL);
    await alice.post(CHANNEL, { text: 'one' });
    expect(texts(await bob.read(1))).toEqual(['one']);
    const { space } = suite.mesh;
    const connection = await suite.mesh.connect('delivery');
    const { id, from, parts } = {
      id: 'late',
      from: { id: alice.principal, name: 'alice' },
      parts: [{ kind: 'text', text: 'late' }],
    };
    const post = new TextEncoder().encode(JSON.stringify({ id, ts: Date.now(), space, from, channel: CHANNEL, parts }));
    const chat = await connection.request(`$JS.API.STREAM.INFO.${streams(space).chat}`, '{}', PATIENCE);
    const seq = chat.json<{ state: { last_seq: number } }>().state.last_seq;
    const late = await publishOne({
      connection,
      message: {
        subject: entrySubject(space, bob.member, CHANNEL),
        data: encodeEntry(post, { channel: CHANNEL, seq, reason: 'durable-channel', generation: 1 }),
        headers: { [WRITER_HEADER]: 'before', [MEMBER_HEADER]: memberKey(bob.member) },
      },
      timeoutMs: 5_000,
    });
    expect(late.kind).toBe('stored');
    await alice.post(CHANNEL, { text: 'two' });
    expect(texts(await bob.read(2)).sort()).toEqual(['late', 'two']);
  });

  it('a post is delivered, with a warning, after a recreated INBOX reuses sequence numbers', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob')];
    await bob.join(CHANNEL);
    for (const text of ['one', 'two']) await alice.post(CHANNEL, { text });
    expect(texts(await bob.read(2))).toEqual(['one', 'two']);
    await until(
      async () => (await bob.asked('pendingCount', {})).pending === 0,
      () => suite.running.state(),
    );
    await suite.running.stop();
    const connection = await connectAsAnybody({ url: suite.mesh.url, keys: suite.mesh.keys });
    const manager = await jetstreamManager(connection, { checkAPI: false });
    const { inbox } = streams(suite.mesh.space);
    const { config } = await manager.streams.info(inbox);
    await manager.streams.delete(inbox);
    await manager.streams.add(config);
    await connection.close();
    await alice.post(CHANNEL, { text: 'three' });
    await suite.restart();
    expect(texts(await bob.read(1))).toEqual(['three']);
    expect(suite.running.journal.lines()).toContainEqual(
      expect.stringMatching(/^! delivery: entries of local\.bob\.\S+ from 1 on are below its mark/),
    );
  });
});

describe('a running broker that cuts off a damaged file of INBOX', () => {
  const suite = deliverySuite();

  it('an absent member gets every later post, the daemon warns once, and no confirmed post comes again', async () => {
    const [alice, bob, carl] = [await suite.agent('alice'), await suite.agent('bob'), await suite.agent('carl')];
    for (const member of [bob, carl]) await member.join(CHANNEL);
    const { mesh } = suite;
    const { inbox } = streams(mesh.space);
    const connection = await mesh.connect('delivery');
    const posted: string[] = [];
    const post = async (count: number) => {
      let last = 0;
      for (let n = 0; n < count; n++) {
        posted.push(`post ${posted.length + 1}`);
        last = await alice.post(CHANNEL, { text: posted.at(-1) });
      }
      await until(() => hasMark(mesh, connection, carl.member, last), suite.running.state);
    };
    await post(20);
    expect(texts(await bob.read(20))).toEqual(posted);
    await until(async () => (await owedTo(mesh, connection, bob.member)).entries === 0, suite.running.state);
    await until(async () => (await carl.asked('pendingCount', {})).pending === 20, suite.running.state);

    const anybody = await connectAsAnybody({ url: mesh.url, keys: mesh.keys });
    onTestFinished(() => anybody.close());
    const api = (await jetstreamManager(anybody, { checkAPI: false, ...PATIENCE })).streams;
    const [file] = blocksOf(mesh.root, inbox);
    const bytes = readFileSync(file);
    // The third byte of the length of the 19th record.
    recordsOf(bytes)[18][2] ^= 0x40;
    writeFileSync(file, bytes, { flag: 'r+' });
    // The broker finds the damage only when it loads the file again, after its cache has expired. It does not report the
    // expiry, and each read restarts the timer, so polling would keep the file cached. Hence the pause before each read.
    const isCut = async () => {
      await pause(CACHE_EXPIRY_MS + 2_000);
      await Promise.allSettled([api.getMessage(inbox, { seq: 40 })]);
      return (await api.info(inbox)).state.last_seq === 18;
    };
    await until(isCut, 'the broker has not cut the file', 120_000);

    await post(60);
    expect(texts(await carl.read(80))).toEqual(posted);
    expect(suite.running.journal.lines().filter((line) => line.includes('has lost its end'))).toEqual([
      expect.stringContaining('(sequences 19 to 40)'),
    ]);
    // The broker cannot find those of bob's new entries that have the sequences of his removed ones.
    const got: string[] = [];
    await until(async () => got.push(...texts(await bob.read(1))) && got.includes('post 80'), suite.running.state);
    expect(got.filter((text) => posted.indexOf(text) < 20)).toEqual([]);
  });
});

describe('a member’s consumer that skipped a copy', () => {
  const suite = deliverySuite({ env: { COTAL_DELIVERY_SURVEY_MS: '200', COTAL_DELIVERY_LANE_REST_MS: '200' } });

  it('a copy that a member’s JetStream consumer skipped is delivered again, and confirmed copies are not', async () => {
    const [alice, bob] = [await suite.agent('alice'), await suite.agent('bob')];
    await bob.join(CHANNEL);
    for (const text of ['one', 'two']) await alice.post(CHANNEL, { text });
    const [one, two] = await bob.take(2);
    expect(await two?.message.ackAck()).toBe(true);
    const manager = await suite.mesh.connect('manager');
    if (one === undefined) throw new Error('nothing was taken');
    const { reply } = one.message as unknown as { reply: string };
    const replies = [reply];
    await passOver({ space: suite.mesh.space, member: bob.member, manager, agent: bob.connection, replies });
    await alice.post(CHANNEL, { text: 'three' });
    const read = [...(await bob.read(1, 20_000)), ...(await bob.read(1, 20_000))];
    expect(texts(read).sort()).toEqual(['one', 'three']);
    await until(
      () => suite.running.journal.count('copies.passed-over') === 1,
      () => suite.running.state(),
    );
    await until(
      async () => (await bob.asked('pendingCount', {})).pending === 0,
      () => suite.running.state(),
    );
    const delivery = await suite.mesh.connect('delivery');
    expect(await owedTo(suite.mesh, delivery, bob.member)).toEqual({ entries: 0, copies: 0 });
  });
});

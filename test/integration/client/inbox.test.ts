import { jetstreamManager } from '@nats-io/jetstream';
import { headers } from '@nats-io/nats-core';
import { describe, expect, it } from 'vitest';
import type { Surfaced } from '../../../src/client/client.ts';
import { memberKey } from '../../../src/domain/names.ts';
import { COPY_ENTRY_HEADER, COPY_FRAME_HEADER, encodeCopy } from '../../../src/domain/wire/copy.ts';
import { MEMBER_HEADER } from '../../../src/domain/wire/entry.ts';
import { copySubject, deliveryConsumer, streams } from '../../../src/domain/wire/subjects.ts';
import type { AddedAgent } from '../../../src/manager/lifecycle.ts';
import { fixtureOfEachTest, freezeBroker, joinDurably, readAll, textOf, untilHandedOff } from '../../support/agents.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
import { until } from '../../support/until.ts';

const fixture = fixtureOfEachTest();

/** Bob joined and went away; Alice posted so many. */
async function owed(texts: readonly string[]) {
  await fixture.serve();
  const [alice, bob] = [await fixture.add('alice'), await fixture.add('bob')];
  const away = await fixture.connect(bob);
  await joinDurably(away, 'team.general');
  await away.close();
  const sender = await fixture.connect(alice);
  for (const text of texts) await sender.post({ channel: 'team.general', text });
  const back = await fixture.connect(bob);
  await untilHandedOff(back, texts.length);
  return { bob, sender, back };
}

async function consumerOf(added: AddedAgent) {
  const manager = await jetstreamManager(await fixture.mesh.connect('manager'), { checkAPI: false });
  return manager.consumers.info(streams('main').dlv, deliveryConsumer(added.member));
}

describe('the inbox', () => {
  it('a post that was confirmed just before the broker was killed does not surface again', async () => {
    const { bob, back } = await owed(['one', 'two', 'three']);
    for await (const post of back.read({ limit: 2 })) await post.confirm();
    await fixture.mesh.killBroker();
    await fixture.mesh.startBroker();
    const { num_pending } = await until(() => consumerOf(bob), 'the consumer is back');
    expect(num_pending).toBe(1);
    expect((await readAll(await fixture.connect(bob))).map(textOf)).toEqual(['three']);
  });

  it('posts sent while a member was offline surface once, and are no longer pending when confirmed', async () => {
    const { back } = await owed(['one', 'two']);
    const read = await readAll(back);
    expect(read.map(textOf)).toEqual(['one', 'two']);
    expect(read[0]).toMatchObject({ durable: true, channel: 'team.general', redelivered: false, source: 'durable' });
    expect(read[0]?.seq).toBeGreaterThan(0);
    expect(await readAll(back, { idleMs: 0 })).toEqual([]);
    await until(async () => (await back.pendingCount()).pending === 0, 'it is owed still');
  });

  it('posts that one read left unconfirmed surface again in the next read, without a delay', async () => {
    const { bob, back } = await owed(['one', 'two']);
    for await (const post of back.read({ idleMs: 500 })) expect(textOf(post)).toMatch(/one|two/);
    const again = await readAll(await fixture.connect(bob), { idleMs: 500 });
    expect(again.map(textOf).sort()).toEqual(['one', 'two']);
    expect(again.every(({ redelivered }) => redelivered)).toBe(true);
  });

  it('a post can be confirmed after its read loop has ended, and is not redelivered', async () => {
    const { bob, back } = await owed(['one', 'two']);
    const read: Surfaced[] = [];
    for await (const post of back.read()) read.push(post);
    expect(read.map(textOf)).toEqual(['one', 'two']);
    for (const post of read) expect(await post.confirm()).toEqual({ kind: 'confirmed' });
    expect(await readAll(await fixture.connect(bob), { idleMs: 0 })).toEqual([]);
  });

  it('an unconfirmed live post surfaces again in the next read loop of the same client', async () => {
    await fixture.serve();
    const [alice, bob] = [await fixture.add('alice'), await fixture.add('bob')];
    const [sender, here] = [await fixture.connect(alice), await fixture.connect(bob)];
    await joinDurably(here, 'team.general');
    await fixture.unserve();
    await sender.post({ channel: 'team.general', text: 'one' });
    for await (const post of here.read({ limit: 1, idleMs: 60_000 })) expect(post.source).toBe('live');
    await fixture.serve();
    await untilHandedOff(here, 1);
    const again = await readAll(here, { idleMs: 500 });
    expect(again.map(textOf)).toEqual(['one']);
    expect(await readAll(here, { idleMs: 0 })).toEqual([]);
  });

  it('a read with a limit pulls only that many copies, and the next reader gets the rest at once', async () => {
    const { bob, back } = await owed(['one', 'two', 'three', 'four', 'five']);
    const [first, second] = await readAll(back, { limit: 2 });
    expect([first, second].map((post) => post && textOf(post))).toEqual(['one', 'two']);
    const { delivered, num_ack_pending } = await consumerOf(bob);
    expect([delivered.consumer_seq, num_ack_pending]).toEqual([2, 0]);
    const rest = await readAll(await fixture.connect(bob), { idleMs: 0 });
    expect(rest.map(textOf)).toEqual(['three', 'four', 'five']);
    expect(rest.every(({ redelivered }) => !redelivered)).toBe(true);
  });

  it('a read loop gives back the copies it pulled when it ends by break, error or abort', async () => {
    const { bob, back } = await owed(['one', 'two', 'three']);
    for await (const _post of back.read({ idleMs: 500 })) break;
    await expect(
      (async () => {
        for await (const _post of back.read({ idleMs: 500 })) throw new Error('the agent broke');
      })(),
    ).rejects.toThrow('the agent broke');
    const abort = new AbortController();
    for await (const _post of back.read({ follow: true, signal: abort.signal })) abort.abort();
    const read = await readAll(await fixture.connect(bob), { idleMs: 0 });
    expect(read.map(textOf).sort()).toEqual(['one', 'three', 'two']);
  });

  it('the client discards and counts messages that are not valid copies for its member', async () => {
    const { bob, back } = await owed(['genuine']);
    const journal = new TestJournal();
    const victim = await fixture.connect(bob, { journal });
    const forger = await fixture.mesh.connect('delivery');
    const message = {
      id: 'f',
      ts: 1,
      space: 'main',
      from: { id: 'local.mallory', name: 'm' },
      channel: 'team.general',
      parts: [],
    };
    const subject = copySubject('main', bob.member, 'team.general');
    const frame = (fields: Record<string, string>) => {
      const head = headers();
      for (const [name, value] of Object.entries(fields)) head.set(name, value);
      return { headers: head };
    };
    const whole = { [COPY_FRAME_HEADER]: '1', [COPY_ENTRY_HEADER]: '9', [MEMBER_HEADER]: memberKey(bob.member) };
    const post = new TextEncoder().encode(JSON.stringify(message));
    const copy = encodeCopy(post, { channel: 'team.general', seq: 9, generation: 1 });
    // No frame, as an API reply has none; another member's; no JSON; JSON of another shape.
    forger.publish(subject, copy);
    forger.publish(subject, copy, frame({ ...whole, [MEMBER_HEADER]: `local.mallory.${'a'.repeat(26)}` }));
    forger.publish(subject, '{"type":"io.nats.jetstream.api', frame(whole));
    forger.publish(subject, '{"type":"io.nats.jetstream.api.v1.stream_info_response"}', frame(whole));
    await forger.flush();
    await until(async () => (await consumerOf(bob)).num_pending === 5, 'the forged ones are not stored');
    const read = await readAll(victim, { idleMs: 0 });
    expect(read.map(textOf)).toEqual(['genuine']);
    expect(victim.tally.all()).toMatchObject({
      'client.foreign-copies{no-writer}': 1,
      'client.foreign-copies{foreign-member}': 1,
      'client.foreign-copies{not-json}': 1,
      'client.foreign-copies{not-a-copy}': 1,
    });
    expect(journal.count('client.foreign-copy')).toBe(4);
    expect(await readAll(back, { idleMs: 0 })).toEqual([]);
  });

  it('confirm() returns "unanswered" while the broker is frozen, and the post does not surface again afterwards', async () => {
    const { bob } = await owed(['one']);
    const agent = await fixture.connect(bob, { timeoutMs: 2_000 });
    const reading = agent.read({ follow: true });
    const surfaced = (await reading.next()).value ?? undefined;
    await freezeBroker(fixture.mesh);
    const outcome = await surfaced?.confirm();
    fixture.mesh.thaw();
    expect(outcome).toMatchObject({ kind: 'unanswered' });
    await reading.return();
    expect(await readAll(agent, { idleMs: 500 })).toEqual([]);
    await until(async () => (await agent.pendingCount()).pending === 0, 'it is owed still');
  });

  it('read({ follow: true }) keeps surfacing new posts after a broker restart', async () => {
    const { sender, back } = await owed(['before']);
    const seen: unknown[] = [];
    const abort = new AbortController();
    const reading = (async () => {
      for await (const post of back.read({ follow: true, signal: abort.signal })) {
        await post.confirm();
        seen.push(textOf(post));
      }
    })();
    await until(
      () => seen.includes('before'),
      () => seen,
    );
    await fixture.mesh.restartBroker();
    await until(async () => {
      const { seq } = await sender.post({ channel: 'team.general', text: 'after', id: 'after' });
      return (seq ?? 0) > 0;
    }, 'the sender is not back');
    await until(
      () => seen.includes('after'),
      () => seen,
    );
    abort.abort();
    await reading;
    expect(seen).toEqual(['before', 'after']);
  });

  it('a client allows one read loop at a time, ends it on close, and rejects reads afterwards', async () => {
    const { back } = await owed([]);
    const reading = back.read({ follow: true });
    const next = reading.next();
    await expect(back.read().next()).rejects.toMatchObject({ code: 'client.reading' });
    await back.close();
    expect(await next).toMatchObject({ done: true });
    await expect(back.read().next()).rejects.toMatchObject({ code: 'client.closed' });
  });

  it('closing a client during a read ends the loop and leaves unconfirmed posts for the next reader', async () => {
    const { bob, back } = await owed(['one', 'two', 'three']);
    const seen: unknown[] = [];
    for await (const post of back.read({ follow: true })) {
      seen.push(textOf(post));
      await back.close();
    }
    expect(seen).toEqual(['one']);
    const beside = await fixture.connect(bob);
    const reading = beside.read({ follow: true });
    expect((await reading.next()).done).toBe(false);
    await beside.close();
    await expect(beside.read().next()).rejects.toMatchObject({ code: 'client.closed' });
    expect(await reading.next()).toMatchObject({ done: true });
    const rest = await readAll(await fixture.connect(bob), { idleMs: 0 });
    expect(rest.map(textOf).sort()).toEqual(['one', 'three', 'two']);
  });

  it('closing a client waits for the answer to a confirmation in progress', async () => {
    const { bob, back } = await owed(['one', 'two']);
    const reading = back.read({ follow: true });
    const first = (await reading.next()).value ?? undefined;
    const confirming = first?.confirm();
    await back.close();
    expect(await confirming).toEqual({ kind: 'confirmed' });
    expect((await readAll(await fixture.connect(bob), { idleMs: 0 })).map(textOf)).toEqual(['two']);
  });

  it('reading and connecting fail with client.no-durable when the agent’s JetStream consumer was deleted', async () => {
    const { bob, back } = await owed([]);
    const manager = await jetstreamManager(await fixture.mesh.connect('manager'), { checkAPI: false });
    const refused = expect(back.read({ idleMs: 60_000 }).next()).rejects.toMatchObject({ code: 'client.no-durable' });
    await until(async () => (await consumerOf(bob)).num_waiting > 0, 'nobody pulls');
    await manager.consumers.delete(streams('main').dlv, deliveryConsumer(bob.member));
    await refused;
    await expect(fixture.connect(bob)).rejects.toMatchObject({ code: 'client.no-durable' });
  });
});

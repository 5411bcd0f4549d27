import { jetstreamManager } from '@nats-io/jetstream';
import type { NatsConnection } from '@nats-io/nats-core';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { streams } from '../../../src/domain/wire/subjects.ts';
import { parseDriverError } from '../../../src/services/nats/connection/driver-errors.ts';
import { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import {
  BATCH_MAX,
  type Outgoing,
  publishBatch,
  publishEach,
  publishOne,
} from '../../../src/services/nats/streams/batch.ts';
import { freezeBroker } from '../../support/agents.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';

let mesh: Mesh;
let connection: NatsConnection;
beforeAll(async () => {
  mesh = await startMesh();
  connection = await mesh.connect('delivery');
});
afterAll(() => mesh?.dispose());

const inbox = streams('main').inbox;
const data = new TextEncoder().encode('x');
let place = 0;
beforeEach(() => {
  place++;
});
/** Subject of the current test's own, so that tests do not meet in the stream. */
const subject = (name = 'a') => `cotal.main.dinbox.local.test.u${place}.${name}`;
const message = (more: Partial<Outgoing> = {}): Outgoing => ({ subject: subject(), data, ...more });
const batch = (messages: Outgoing[], timeoutMs = 10_000) => publishBatch({ connection, messages, timeoutMs });
async function stored(): Promise<number> {
  const manager = await jetstreamManager(connection, { checkAPI: false });
  const info = await manager.streams.info(inbox, { subjects_filter: `cotal.main.dinbox.local.test.u${place}.>` });
  return Object.values(info.state.subjects ?? {}).reduce((sum, each) => sum + each, 0);
}

describe('an atomic batch', () => {
  it('an atomic batch is stored whole, and reports its last sequence and message count', async () => {
    const first = await batch([message()]);
    expect(first).toMatchObject({ kind: 'stored', count: 1 });
    const three = await batch([message(), message({ subject: subject('b') }), message({ subject: subject('c') })]);
    expect(three).toEqual({ kind: 'stored', lastSeq: first.kind === 'stored' ? first.lastSeq + 3 : 0, count: 3 });
    expect(await stored()).toBe(4);
  });

  it('an atomic batch stores nothing when one of its ids is already in the stream', async () => {
    const ids = (...all: string[]) => all.map((msgId) => message({ msgId: `${place}/${msgId}` }));
    expect((await batch(ids('1', '2'))).kind).toBe('stored');
    expect(await batch(ids('3', '2', '4'))).toEqual({ kind: 'duplicate' });
    expect(await stored()).toBe(2);
    const singly = await publishEach({ connection, messages: ids('3', '2', '4'), timeoutMs: 10_000 });
    expect(singly.map(({ kind }) => kind)).toEqual(['stored', 'duplicate', 'stored']);
    expect(await stored()).toBe(4);
  });

  it('an atomic batch stores nothing when it contains one id twice', async () => {
    const twice = () => message({ msgId: `${place}/same` });
    expect(await batch([twice(), twice()])).toEqual({ kind: 'duplicate' });
    expect(await stored()).toBe(0);
  });

  it.each([
    ['expects the wrong last sequence on its subject', 999_999],
    ['expects its subject to be empty and it is not', 0],
  ])('an atomic batch reports a conflict and stores nothing when a message %s', async (_, seq) => {
    await batch([message()]);
    expect(await batch([message({ subject: subject('b') }), message({ expectLastSubjectSeq: seq })])).toEqual({
      kind: 'conflict',
    });
    expect(await stored()).toBe(1);
  });

  it('an atomic batch takes 1000 messages, and is rejected with 1001 or with none', async () => {
    const many = (count: number) => Array.from({ length: count }, () => message());
    expect(await batch(many(BATCH_MAX))).toMatchObject({ kind: 'stored', count: 1000 });
    await expect(batch(many(BATCH_MAX + 1))).rejects.toThrow('a batch cannot have 1001 messages, only 1 to 1000');
    await expect(batch([])).rejects.toThrow('a batch cannot have 0 messages');
    expect(await stored()).toBe(1000);
  });

  it.each([
    ['first', 0],
    ['middle', 1],
    ['last', 2],
  ])('an atomic batch is denied and stores nothing when its %s message has a forbidden subject', async (_, at) => {
    const messages = ['a', 'b', 'c'].map((name) => message({ subject: subject(name) }));
    const foreign = `cotal.main.chat.local.other.team${place}x${at}`;
    messages[at] = message({ subject: foreign });
    expect(await batch(messages)).toEqual({ kind: 'denied', subject: foreign, operation: 'publish' });
    expect(await stored()).toBe(0);
  });

  it('an atomic batch is refused and stores nothing when a message exceeds the payload limit', async () => {
    const limit = connection.info?.max_payload ?? 0;
    const outcome = await batch([message(), message({ data: new Uint8Array(limit) })]);
    expect(outcome).toMatchObject({ kind: 'refused', code: 10054 });
    expect(outcome.kind === 'refused' ? outcome.message : '').toMatch(new RegExp(`more than the limit of ${limit}$`));
    expect(await stored()).toBe(0);
  });

  it('an atomic batch is refused with the broker’s error when a message uses a feature that the stream lacks', async () => {
    const outcome = await batch([message(), message({ headers: { 'Nats-TTL': '5s' } }), message()]);
    expect(outcome).toEqual({ kind: 'refused', code: 10166, message: 'per-message TTL is disabled' });
  });

  it('an atomic batch is reported as unanswered, not as refused, while the broker is frozen', async () => {
    await freezeBroker(mesh);
    const outcome = await batch([message(), message()], 100);
    mesh.thaw();
    expect(outcome).toEqual({ kind: 'unanswered', why: 'timeout' });
  });

  it('an atomic batch is reported as unanswered when its connection is closed while it waits', async () => {
    const leaving = await mesh.connect('delivery');
    await freezeBroker(mesh);
    const waiting = publishBatch({ connection: leaving, messages: [message(), message()], timeoutMs: 60_000 });
    await leaving.close();
    mesh.thaw();
    expect(await waiting).toEqual({ kind: 'unanswered', why: 'disconnected' });
  });

  it('an atomic batch is reported as unanswered on a closed connection', async () => {
    const closed = await mesh.connect('delivery');
    await closed.close();
    const outcome = await publishBatch({ connection: closed, messages: [message(), message()], timeoutMs: 100 });
    expect(outcome).toEqual({ kind: 'unanswered', why: 'disconnected' });
  });
});

describe('messages published singly', () => {
  it('publishing messages one by one returns an outcome for each, in order, including denials and conflicts', async () => {
    const outcomes = await publishEach({
      connection,
      messages: [
        message({ msgId: `${place}/1` }),
        message({ subject: 'cotal.main.chat.local.other.team' }),
        message({ msgId: `${place}/1` }),
        message({ expectLastSubjectSeq: 999_999 }),
        message(),
      ],
      timeoutMs: 10_000,
    });
    expect(outcomes.map(({ kind }) => kind)).toEqual(['stored', 'denied', 'duplicate', 'conflict', 'stored']);
  });

  it.each(['the lease is in doubt', 'the broker does not answer'])(
    'publishing messages one by one stops once %s',
    async (why) => {
      let lapsed: string | undefined;
      const broker = new GatedBroker({ connection, inboxPrefix: '', timeoutMs: 1_000, gate: () => lapsed });
      const isFrozen = why !== 'the lease is in doubt';
      if (isFrozen) await freezeBroker(mesh);
      const sending = broker.each(Array.from({ length: 600 }, () => message()));
      if (!isFrozen) lapsed = why;
      await sending;
      mesh.thaw();
      await connection.flush();
      expect(await stored()).toBeLessThan(300);
    },
  );

  it('publishing messages one by one does not deduplicate those without an id', async () => {
    const outcomes = await publishEach({ connection, messages: [message(), message()], timeoutMs: 10_000 });
    expect(outcomes.map(({ kind }) => kind)).toEqual(['stored', 'stored']);
  });
});

describe('errors of the NATS client library', () => {
  it('a request that nobody listens to is reported as no responders, with its subject', async () => {
    const subject = 'cotal.main.ctl.delivery-admin.local.manager';
    const manager = await mesh.connect('manager');
    const failure = await manager.request(subject, '', { timeout: 10_000 }).catch(parseDriverError);
    expect(failure).toEqual({ kind: 'no-responders', subject });
  });

  it('a publish to a stream that does not exist yet is reported as no responders, not as a refusal', async () => {
    const outcome = await publishOne({
      connection,
      message: message({ subject: 'cotal.main.ept.x' }),
      timeoutMs: 10_000,
    });
    expect(outcome.kind).toBe('denied');
    const open = await startMesh({ open: true });
    const anyone = await open.connect('delivery');
    const nobody = await publishOne({ connection: anyone, message: message(), timeoutMs: 10_000 });
    await open.dispose();
    expect(nobody).toEqual({ kind: 'unanswered', why: 'no-responders' });
  });

  it('a JetStream API error is reported as a refusal, with its error code', async () => {
    const manager = await jetstreamManager(connection, { checkAPI: false });
    const failure = await manager.consumers.info('DLV_main', 'nobody').catch(parseDriverError);
    expect(failure).toEqual({ kind: 'refused', code: 10014, message: 'consumer not found' });
  });

  it('an error of an unknown kind is reported as unexpected, with its message', () => {
    expect(parseDriverError(new Error('odd'))).toEqual({ kind: 'unexpected', message: 'odd' });
  });
});

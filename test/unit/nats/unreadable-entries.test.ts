/** An entry that the broker counts but cannot read is never taken for gone. The broker here answers as nats-server does. */
import { headers } from '@nats-io/nats-core';
import { expect, it, onTestFinished, vi } from 'vitest';
import { covers } from '../../../src/domain/names.ts';
import { entriesOf, entrySubject } from '../../../src/domain/wire/subjects.ts';
import { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import { HostedEntries } from '../../../src/services/nats/streams/hosted-entries.ts';
import { StreamStore } from '../../../src/services/nats/streams/stream-store.ts';
import { memberNamed } from '../../support/period.ts';

const member = memberNamed('ann');
const SILENT = { kind: 'silent', why: 'timeout' };
const never = () => new Promise(() => {});

function reply(code: number, description: string, fields = {}) {
  const head = code === 0 ? headers() : headers(code, description);
  for (const [name, value] of Object.entries(fields)) head.set(name, String(value));
  // The product reads the headers from the client's raw bytes.
  const bytes = head.encode();
  return { headers: head, data: new Uint8Array(), _rdata: bytes, _msg: { hdr: bytes.length } };
}
const NOT_FOUND = reply(404, 'Message Not Found');
const found = ({ seq, subject }) => reply(0, '', { 'Nats-Sequence': seq, 'Nats-Subject': subject });
const end = (pending: number) => reply(204, 'EOB', { 'Nats-Num-Pending': pending });

/**
 * INBOX with one entry for each word, numbered from 1: its channel, with a "!" if it is damaged. A "-" is a removed entry.
 * @param announces Whether a read that finds only damaged entries counts them, in place of saying "not found".
 */
function inboxOf(words: string, { announces = false, silentAt = '' } = {}) {
  const entries = words.split(' ').flatMap((word, n) => {
    const subject = entrySubject('main', member, `hosted.${word[0]}`);
    return word === '-' ? [] : [{ seq: n + 1, subject, isDamaged: word.endsWith('!') }];
  });
  const matching = (filters, from = 1, upTo = Number.POSITIVE_INFINITY) =>
    entries.filter(({ seq, subject }) => seq >= from && seq <= upTo && filters.some((each) => covers(each, subject)));

  function directGet({ multi_last, next_by_subj, seq, up_to_seq, batch }) {
    if (multi_last !== undefined) {
      if (silentAt === 'index') return [reply(408, 'Request Timeout')];
      const [last] = new Map(matching(multi_last, seq, up_to_seq).map((each) => [each.subject, each])).values();
      if (last === undefined) return [end(0)];
      return last.isDamaged ? [NOT_FOUND] : [found(last), end(0)];
    }
    const all = matching([next_by_subj], seq);
    const read = all.filter(({ isDamaged }) => !isDamaged).slice(0, batch);
    return read.length > 0 || announces ? [...read.map(found), end(all.length - read.length)] : [NOT_FOUND];
  }

  const api = vi.spyOn(GatedBroker.prototype, 'api').mockImplementation(async (operation, query) => {
    if (operation.startsWith('STREAM.MSG.GET')) {
      if (silentAt === 'leader') return SILENT;
      const message = matching([query.next_by_subj], query.seq).find(({ isDamaged }) => !isDamaged);
      return message ? { kind: 'reply', value: { message } } : { kind: 'refused', code: '10037' };
    }
    const subjects = {};
    for (const { subject } of matching([query.subjects_filter ?? '>']))
      subjects[subject] = (subjects[subject] ?? 0) + 1;
    const state = { subjects, last_seq: words.split(' ').length };
    return { kind: 'reply', value: { state, config: { num_replicas: 1 }, total: 0, limit: 0 } };
  });
  onTestFinished(() => api.mockRestore());

  const listeners = new Map();
  const connection = {
    subscribe(inbox, { callback }) {
      listeners.set(inbox, callback);
      return { closed: never(), unsubscribe: () => listeners.delete(inbox) };
    },
    publish(_, query, { reply: inbox }) {
      for (const message of directGet(JSON.parse(query))) listeners.get(inbox)?.(null, message);
    },
    status: () => ({ [Symbol.asyncIterator]: () => ({ next: never }) }),
    flush: async () => {},
    closed: never,
    isClosed: () => false,
  };
  const timeoutMs = 60_000;
  const broker = new GatedBroker({ connection, inboxPrefix: '_INBOX', gate: () => undefined, timeoutMs });
  const dial = async () => ({ connection, publicKey: 'link' });
  const link = new HostedEntries({ space: 'main', writer: 'test', timeoutMs, renewAfterMs: timeoutMs, dial });
  return {
    broker,
    store: new StreamStore(broker, 'INBOX_main'),
    gone: (...entrySeqs: number[]) => link.gone({ member, entrySeqs, depth: 10 }),
  };
}

it.each([
  ['on its only channel', 'a a!', {}],
  ['that the read announces', 'a a!', { announces: true }],
  ['on the first of two channels', 'a b a!', {}],
  ['on the second of two channels', 'a b b!', {}],
])('a member’s list does not end before a damaged entry %s', async (_, words, options) => {
  const { store } = inboxOf(words, options);
  const after = words.split(' ').length - 1;
  const page = await store.page({ filter: entriesOf('main', member), after, limit: 10 });
  expect(page).toMatchObject({ kind: 'silent', damaged: true });
  expect(await store.page({ filter: entriesOf('main', member), after: after + 1, limit: 10 })).toMatchObject({
    messages: [],
    pending: 0,
  });
});

it('a range holds an entry that can be read', async () => {
  const { store } = inboxOf('a - a');
  const holds = (from: number, upTo: number) => store.holds([entriesOf('main', member)], { from, upTo });
  expect([await holds(1, 2), await holds(2, 2)]).toEqual([true, false]);
});

it.each([
  ['- a! a', [1]],
  ['a! - a', []],
  ['- a -', [1, 3]],
])('of the entries "%s", a link takes only %j for confirmed', async (words, entrySeqs) => {
  expect(await inboxOf(words).gone(1, 2, 3)).toEqual({ kind: 'read', entrySeqs });
});

it.each(['leader', 'index'])('a link takes no entry for confirmed while the %s does not answer', async (silentAt) => {
  expect(await inboxOf('- a', { silentAt }).gone(1, 2)).toEqual({
    kind: 'silent',
    why: expect.stringMatching(/timeout/i),
  });
});

it.each([
  ['INBOX_main', false],
  ['DLV_main', false],
  ['CHAT_main', true],
  ['KV_cotal_members_main', true],
])('in %s, an unreadable last message that the counts leave out may be damaged: %s', async (stream, holds) => {
  const store = new StreamStore(inboxOf('a a!').broker, stream);
  const subjects = new Map([[entrySubject('main', member, 'hosted.a'), 1]]);
  vi.spyOn(store, 'subjects').mockResolvedValue({ kind: 'read', subjects, lastSeq: 2 });
  expect(await store.holds([entriesOf('main', member)], { from: 2 })).toBe(holds);
});

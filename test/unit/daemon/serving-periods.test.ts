/** What the writer of one serving period passes on to the next. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { EPOCH_METADATA, epochMark } from '../../../src/domain/wire/epoch.ts';
import { RESTORE_METADATA } from '../../../src/domain/wire/saved-streams.ts';
import { ServingPeriod } from '../../../src/services/daemon/period.ts';
import { ServingPeriods } from '../../../src/services/daemon/serving-periods.ts';
import { readSetting } from '../../../src/services/daemon/setting.ts';
import { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import { MemoryJournal } from '../../support/memory/journal.ts';

const inboxWith = (metadata: object) => ({ kind: 'reply', value: { config: { metadata } } });
const NEW = inboxWith({});
const RESTORED = inboxWith({ [RESTORE_METADATA]: 'a-1', [EPOCH_METADATA]: epochMark(1, 3) });
const REBUILT = inboxWith({ [EPOCH_METADATA]: epochMark(2, 3) });

const post = { seq: 5, data: new Uint8Array() };
const REMEMBERED = { posts: [post], position: 5, gaps: [{ from: 1, to: 4 }] };
const NOTHING = { posts: [], position: 0, gaps: [] };

/** A daemon whose writer has received a post from this store, and has not fanned it out. */
async function daemonOn(inbox: object) {
  const info = vi.spyOn(GatedBroker.prototype, 'api');
  const loadRows = vi.spyOn(ServingPeriod.prototype, 'open').mockResolvedValue({ kind: 'open' });
  onTestFinished(() => {
    info.mockRestore();
    loadRows.mockRestore();
  });
  const periods = new ServingPeriods({
    ...readSetting({ space: 'main', journal: new MemoryJournal(), env: {} }),
    start: { connections: { current: { connection: {}, inboxPrefix: '_INBOX', isUp: () => true } } },
    fence: { holds: () => true },
    record: { write: () => {} },
  });
  const open = async (answer: object) => {
    info.mockResolvedValue(answer);
    return (await periods.open({})).kind;
  };
  /** Opens as the daemon's machine does, which asks again. Returns what the writer then remembers. */
  const serve = async (answer: object) => {
    if ((await open(answer)) !== 'open') expect(await open(answer)).toBe('open');
    return periods.current.fanout.unsettled();
  };
  const receive = () => {
    periods.current.ports.posts.pull = (listener) => listener.post(post);
    periods.current.fanout.subscribe({ waiting: () => {} });
  };
  expect(await open(inbox)).toBe('open');
  receive();
  return { open, serve, receive };
}

it.each([
  ['a new', NEW],
  ['a restored', RESTORED],
])('after an outage of %s store, the writer still has the posts that it had received', async (_, inbox) => {
  const { open, serve } = await daemonOn(inbox);
  expect(await open({ kind: 'silent', why: 'timeout' })).toBe('silent');
  expect(await serve(inbox)).toEqual(REMEMBERED);
});

it.each([
  ['a restore', NEW, RESTORED],
  ['a rebuild', NEW, REBUILT],
  ['the rebuild of a restored store', RESTORED, REBUILT],
])('after %s, the writer drops all that it remembers by sequence, and does so once', async (_, before, after) => {
  const { open, serve, receive } = await daemonOn(before);
  await open({ kind: 'silent', why: 'timeout' });
  expect(await serve(after)).toEqual(NOTHING);
  receive();
  expect(await serve(after)).toEqual(REMEMBERED);
});

it.each([
  ['has no leader', '10008'],
  ['is offline', '10118'],
])('while INBOX %s, its epoch is unknown: no period opens, and the writer drops nothing', async (message, code) => {
  const { open, serve } = await daemonOn(RESTORED);
  const refused = { kind: 'refused', code, message };
  expect([await open(refused), await open(refused)]).toEqual(['silent', 'silent']);
  expect(await serve(RESTORED)).toEqual(REMEMBERED);
});

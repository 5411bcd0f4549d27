/** When room is short, the message names the cause, and advises a purge only if that helps. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { MIB } from '../../../src/domain/sizes.ts';
import { isCloseEnough, limitOf } from '../../../src/domain/storage/chat-limit.ts';
import { ROOM_METADATA, roomOf } from '../../../src/domain/storage/room.ts';
import { describeRoom, roomFor } from '../../../src/domain/storage/room-words.ts';
import { adviceFor } from '../../../src/launcher/doctor/advice.ts';
import { judgeRoom } from '../../../src/launcher/doctor/room-fact.ts';
import { brokerFolder } from '../../../src/services/local/workspace/workspace.ts';
import { removedBytes } from '../../../src/services/storage/removed-bytes.ts';

const base = {
  used: 0,
  copies: 0,
  uncopied: { posts: 0, bytes: 0 },
  nameBytes: 40,
  members: 21,
  readers: 21,
  disk: undefined,
  maxPayload: MIB,
};
const onDisk = (room: number, removed = 0) => ({
  disk: { free: (64 + room) * MIB, size: 400 * MIB },
  removed: removed * MIB,
});
const limitFor = (room) => limitOf(room, { bytes: 0, messages: 0 });

/** What a sender of a large post is told, and then all that `doctor` says. */
function told(more: object, limits = {}): string[] {
  const use = { ...base, ...more };
  const room = roomOf(use, limits);
  const { notice, ...limit } = limitFor(room);
  const chat = { config: { ...limit, metadata: { [ROOM_METADATA]: JSON.stringify(notice) } }, state: { bytes: 0 } };
  const fact = { name: 'store.space', ...judgeRoom({ use, room, limits, chat }) };
  return [
    roomFor(chat, MIB).refusal,
    [fact.words, ...adviceFor([fact], { root: '/nowhere', space: 'main', way: { kind: 'background' } })].join(),
  ];
}

it.each([
  ['--max-store', { used: 1.7 * MIB }, { maxStore: 40 * MIB }, /44 MiB are kept free .* needs --max-store 47M or more/],
  ['the disk', onDisk(30), {}, /44 MiB are kept free .* needs 45 MiB besides the reserve/],
  ['files of removed posts', onDisk(0, 150), {}, /all posts are refused for now, but room is coming back/],
])('sender and doctor advise no purge if room is short because of %s', (_, use, limits, words) => {
  for (const text of told(use, limits)) {
    expect(text).toMatch(words);
    expect(text).not.toMatch(/purge|is full/);
  }
});

it.each([
  ['--max-store', { used: 39 * MIB }, { maxStore: 40 * MIB }],
  ['--max-store, whatever the disk gets back', { used: 99 * MIB, ...onDisk(100, 100) }, { maxStore: 100 * MIB }],
  ['a disk that gets little back', { used: 200 * MIB, ...onDisk(0, 2) }, {}],
])('sender and doctor advise a purge if posts fill %s', (_, use, limits) => {
  for (const text of told(use, limits)) expect(text).toMatch(/the store is full.*cotal purge/);
});

it.each([0, 1.7, 3, 9])('the limit that is named for the members leaves room in a store of %d MiB', (mib) => {
  const at = (limit: number) => roomOf({ ...base, used: mib * MIB }, { maxStore: limit * MIB });
  const needed = Number(/--max-store (\d+)M/.exec(describeRoom(at(43)))[1]);
  expect([at(needed).level, at(needed - 2).level === 'ok']).toEqual(['ok', false]);
});

it('what senders are told is renewed when only the cause changes', () => {
  const at = (removed: number) => limitFor(roomOf({ ...base, ...onDisk(0, removed) }, {}));
  expect([150, 0].map((removed) => isCloseEnough(at(140), at(removed), { bytes: 0, messages: 0 }))).toEqual([
    true,
    false,
  ]);
});

it('the room that comes back is what the files of a stream, except the last, have above twice its bytes', () => {
  const root = mkdtempSync(join(tmpdir(), 'plane3-room-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const folder = join(brokerFolder(root), 'store/jetstream/A/streams/INBOX_main/msgs');
  mkdirSync(folder, { recursive: true });
  for (const [name, size] of Object.entries({ '2.blk': 100, '9.blk': 200, '10.blk': 400, 'index.db': 800 }))
    writeFileSync(join(folder, name), Buffer.alloc(size));
  expect([20, 200].map((bytes) => removedBytes(root, 'INBOX_main', bytes))).toEqual([260, 0]);
});

import { describe, expect, it } from 'vitest';
import { GIB, MIB, readSize, sizeText } from '../../../src/domain/sizes.ts';
import { isCloseEnough, limitOf, UNLIMITED } from '../../../src/domain/storage/chat-limit.ts';
import { defaultReserve, roomOf } from '../../../src/domain/storage/room.ts';

const use = {
  used: 0,
  copies: 0,
  uncopied: { posts: 0, bytes: 0 },
  nameBytes: 40,
  members: 4,
  readers: 4,
  disk: undefined,
  maxPayload: MIB,
};
const disk = (free: number) => ({ free: free * MIB, size: 400 * MIB });

describe('sizes', () => {
  it.each([
    ['500M', 500 * MIB],
    [' 1.5 GiB ', 1.5 * GIB],
    ['20gb', 20e9],
    ['2Gi', 2 * GIB],
    ['4096', 4096],
  ])('the size "%s" is parsed as %d bytes', (text, bytes) => expect(readSize(text)).toBe(bytes));

  it.each(['', '1,5G', '1.500G', '-1G', '10%', '1e9', 'G'])('the size "%s" is rejected as malformed', (text) =>
    expect(readSize(text)).toBe(Number.NaN),
  );

  it('a size is printed with at most three digits', () => {
    expect([0, 312, 1.5 * MIB, 123.4 * GIB].map(sizeText)).toEqual(['0 B', '312 B', '1.5 MiB', '123 GiB']);
  });
});

describe('the free space of a store', () => {
  it('the store’s default disk reserve grows with the size of the disk, within bounds', () => {
    const reserves = [16, 400, 4_000, 100_000].map((size) => defaultReserve({ free: 0, size: size * MIB }) / MIB);
    expect(reserves).toEqual([4, 64, 400, 1024]);
  });

  it('the store has no limit without a known disk and without --max-store', () => {
    expect(limitOf(roomOf(use, {}), { bytes: 5 })).toEqual(UNLIMITED);
  });

  it('the room for new posts is set by the free disk space or by --max-store, whichever leaves less', () => {
    const of = (maxStore: number) => roomOf({ ...use, disk: disk(364) }, { maxStore: maxStore * MIB });
    expect(of(100)).toMatchObject({ by: 'max-store', allowance: 10 * MIB });
    expect(of(1_000)).toMatchObject({ by: 'disk', allowance: 30 * MIB });
  });

  it('the room for new posts excludes what is needed to fan out the posts that are already stored', () => {
    const room = roomOf({ ...use, used: 10 * MIB, uncopied: { posts: 10, bytes: 10 * MIB } }, { maxStore: 100 * MIB });
    expect(room).toMatchObject({ level: 'ok', allowance: 0 });
  });

  it.each([150, 271, 2_048, 2_400, 50_000, MIB])(
    'posts of %d bytes that are taken but not fanned out yet will fit',
    (size) => {
      for (const members of [1, 21, 1_000]) {
        for (const nameBytes of [40, 400]) {
          for (const maxStore of [3 * MIB, 110 * MIB, 20 * GIB]) {
            let posts = 0;
            for (let step = 0; step < 50; step++) {
              const uncopied = { posts, bytes: posts * size };
              const room = roomOf({ ...use, members, nameBytes, used: uncopied.bytes, uncopied }, { maxStore });
              posts += Math.min(room.posts, Math.floor(room.allowance / size));
            }
            const carried = size + 300 + 2 * nameBytes;
            const [body, entry] = size > 2_048 ? [size, carried - size + 200] : [0, carried];
            const stored = posts * (size + body + members * entry) + Math.min(posts, 256) * members * carried;
            expect(stored, `${members} members, ${nameBytes}, ${maxStore}`).toBeLessThan(maxStore);
          }
        }
      }
    },
  );

  it('a store with much room takes a million small posts before its limit has to be renewed', () => {
    const room = roomOf({ ...use, members: 21 }, { maxStore: 20 * GIB });
    expect(room.posts).toBeGreaterThan(1e6);
  });

  it('each reading member gets an equal share of the store for its copies, however many copies are already stored', () => {
    const of = (copies: number) => roomOf({ ...use, readers: 10, used: copies, copies }, { maxStore: 100 * MIB });
    expect([0, 60 * MIB].map((copies) => of(copies)?.copiesEach)).toEqual([10 * MIB, 10 * MIB]);
  });

  it('the store is reported as "low" before it is "full", also when other files fill the disk', () => {
    const levels = [60, 70, 91].map((used) => roomOf({ ...use, used: used * MIB }, { maxStore: 100 * MIB })?.level);
    expect(levels).toEqual(['ok', 'low', 'full']);
    expect([130, 120, 70].map((free) => roomOf({ ...use, disk: disk(free) }, {})?.level)).toEqual(levels);
  });

  it('on a nearly full store, CHAT’s byte limit is updated when a post of the maximum allowed size would no longer fit', () => {
    const at = (bytes: number) =>
      limitOf(roomOf({ ...use, used: 95 * MIB + bytes }, { maxStore: 100 * MIB }), {
        bytes,
        messages: 0,
      });
    expect([0, 1_000].map((bytes) => isCloseEnough(at(0), at(bytes), { bytes, messages: 0 }))).toEqual([true, false]);
  });

  it('the size limit of CHAT is left alone after a small change in free disk space, and updated after a large one', () => {
    const at = (free: number) => limitOf(roomOf({ ...use, disk: disk(free) }, {}), { bytes: GIB, messages: 0 });
    expect([350, 300].map((free) => isCloseEnough(at(364), at(free), { bytes: GIB, messages: 0 }))).toEqual([
      true,
      false,
    ]);
  });
});

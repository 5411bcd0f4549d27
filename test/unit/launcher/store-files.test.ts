/** The check of the broker's files, on files that nats-server wrote for the samples of the releases. */
import { cpSync, globSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { readStoreCheck } from '../../../src/domain/config.ts';
import { readBlock } from '../../../src/services/local/broker/store-files/block.ts';
import { type Checksum, checksumFor } from '../../../src/services/local/broker/store-files/checksum.ts';
import { hasKnownFiles, StreamFiles } from '../../../src/services/local/broker/store-files/stream-files.ts';
import { RELEASES, unpack } from '../../released/samples.ts';
import { checkedStreams, findDamage, recordsOf } from '../../support/store-files.ts';

const ACL = 'KV_cotal_acl_main';
const folder = mkdtempSync(join(tmpdir(), 'plane3-files-'));
afterAll(() => rmSync(folder, { recursive: true }));

function sampleOf(release: string): string {
  const into = mkdtempSync(join(folder, release));
  unpack(`mesh-${release}.tgz`, into);
  return join(into, 'mesh');
}
const fileOf = (root: string, stream: string, name: string) =>
  join(globSync(`${root}/.cotal/broker/store/jetstream/*/streams/${stream}`)[0], 'msgs', name);

function flipped(bytes: Buffer, bit: number): Buffer {
  const copy = Buffer.from(bytes);
  copy[bit >> 3] ^= 1 << (bit % 8);
  return copy;
}

/** A record without headers, as the broker would write it. */
function recordOf(checksum, seq: number, content: Buffer): Buffer {
  const head = Buffer.alloc(22);
  head.writeUInt32LE(30 + content.length);
  head.writeUInt32LE(seq, 4);
  return Buffer.concat([head, content, checksum(Buffer.concat([head.subarray(4, 20), content]))]);
}

it.each(RELEASES)('the store of release %s has no damage', async (release) => {
  const root = sampleOf(release);
  expect(checkedStreams(root)).toHaveLength(10);
  expect(await findDamage(root)).toEqual({});
});

describe('a block', () => {
  let bytes: Buffer;
  let records: Buffer[];
  let checksum: Checksum;
  const read = (given: Buffer, more = {}) =>
    readBlock({ bytes: given, checksum, mayBeCut: true, hasRawHeaders: false, ...more });
  beforeAll(async () => {
    checksum = await checksumFor(`${ACL}-1`);
    records = recordsOf(readFileSync(fileOf(sampleOf('7303694'), ACL, '1.blk'))).slice(0, 3);
    bytes = Buffer.concat(records);
    expect(records).toHaveLength(3);
  });

  it('is damaged by any flipped bit, and keeps every other record', () => {
    let start = 0;
    for (const record of records) {
      const others = Buffer.concat(records.filter((each) => each !== record));
      for (let bit = 0; bit < record.length * 8; bit++) {
        const { isDamaged, whole } = read(flipped(bytes, start * 8 + bit));
        // The first 32 bits are the length, which the checksum lets the check correct.
        const isKept = Buffer.concat(whole).equals(bit < 32 ? bytes : others);
        if (!isDamaged || !isKept) expect.fail(`bit ${bit} of the record at ${start}: ${isDamaged}, ${isKept}`);
      }
      start += record.length;
    }
    expect(read(bytes)).toEqual({ isDamaged: false, whole: records, lastSeq: 3 });
  });

  it('may end anywhere if the broker may have been writing it, and otherwise only after a record', () => {
    const ends = [0, records[0].length, records[0].length + records[1].length];
    for (let length = 0; length < bytes.length; length++) {
      const cut = bytes.subarray(0, length);
      expect([read(cut).isDamaged, read(cut, { mayBeCut: false }).isDamaged]).toEqual([false, !ends.includes(length)]);
    }
  });

  it('may end in zeros from a record or a sector on, as after a power cut', () => {
    expect(bytes.length).toBeGreaterThan(512);
    for (const from of [records[0].length, 512]) expect(read(Buffer.from(bytes).fill(0, from)).isDamaged).toBe(false);
  });

  it('keeps a record whose length is wrong in many bits, wherever it is', () => {
    for (const at of [0, records[0].length, bytes.length - records[2].length]) {
      const broken = Buffer.from(bytes);
      broken.writeUInt32LE(0x00abcdef, at);
      expect(read(broken)).toMatchObject({ isDamaged: true, whole: records });
    }
  });

  it('with a destroyed head is damaged if a whole record follows, which is not kept', () => {
    const broken = Buffer.from(bytes).fill(0x55, records[0].length, records[0].length + 22);
    expect(read(broken)).toMatchObject({ isDamaged: true, whole: [records[0]] });
  });

  it('keeps the records behind several bad ones', () => {
    const broken = flipped(flipped(bytes, 800), records[0].length * 8 + 800);
    expect(read(broken)).toMatchObject({ isDamaged: true, whole: [records[2]] });
  });

  it('with a binary post that defeats the search is damaged only if a whole record follows', () => {
    const post = recordOf(checksum, 4, Buffer.from(new Uint32Array(32_000).fill(65_536).buffer));
    expect(read(Buffer.concat([bytes, post.subarray(0, -9)])).isDamaged).toBe(false);
    post.writeUInt32LE(post.length ^ 0x180000);
    expect(read(Buffer.concat([post, bytes])).isDamaged).toBe(true);
  });

  it('with thousands of bad records is read with a bounded number of checksums, and a later length is still mended', () => {
    const post = recordOf(checksum, 500_000, Buffer.alloc(4_000, 'post'));
    const damaged = Array.from({ length: 1_000 }, () => [post, flipped(post, 800)]).flat();
    const block = Buffer.concat([...damaged, flipped(post, 9), post]);
    let hashed = 0;
    const counting = (covered) => {
      hashed += covered.length;
      return hashed > 2 ** 29 ? expect.fail('more than 512 MiB') : checksum(covered);
    };
    expect(read(block, { checksum: counting }).whole).toHaveLength(1_002);
  });

  it('keeps no record that a post imitates, wherever a flipped bit in the length leads', () => {
    const imitation = recordOf(checksum, 7, Buffer.from('forged'));
    // The post has 192 bytes. Without the bit for 128 it would end at 64, where the imitation begins.
    const content = Buffer.concat([Buffer.alloc(64 - 22, '.'), imitation, Buffer.alloc(120 - imitation.length, '.')]);
    const post = recordOf(checksum, 1, content);
    const block = Buffer.concat([post, recordOf(checksum, 2, Buffer.from('next'))]);
    expect(post).toHaveLength(192);
    for (let bit = 0; bit < post.length * 8; bit++) {
      const { isDamaged, lastSeq } = read(flipped(block, bit));
      // Without headers, the subject's length only says where the content begins.
      expect([isDamaged || (bit >= 160 && bit < 176), lastSeq]).toEqual([true, 2]);
    }
    block.writeUInt32LE(2 ** 31 + 64);
    expect(read(block)).toMatchObject({ isDamaged: true, lastSeq: 2 });
  });

  it('takes any bytes as headers where agents write', () => {
    const [head, headers] = [Buffer.alloc(26), Buffer.from('no headers')];
    head.writeUInt32LE(2 ** 31 + 34 + headers.length);
    head.writeUInt32LE(headers.length, 22);
    const block = Buffer.concat([head, headers, checksum(Buffer.concat([head.subarray(4, 20), headers]))]);
    expect([read(block, { hasRawHeaders: true }).isDamaged, read(block).isDamaged]).toEqual([false, true]);
  });

  it('with a record of a megabyte is whole, and damaged by a bit near its end', () => {
    const large = recordOf(checksum, 1, Buffer.alloc(2 ** 20, 'large'));
    expect([read(large).isDamaged, read(flipped(large, 8 * 2 ** 20)).isDamaged]).toEqual([false, true]);
  });
});

describe('a stream', () => {
  let sample: string;
  beforeAll(() => {
    sample = sampleOf('7303694');
  });
  function copy(): string {
    const root = mkdtempSync(join(folder, 'copy'));
    cpSync(sample, root, { recursive: true });
    return root;
  }
  const change = (path: string, how: (bytes: Buffer) => Buffer) => writeFileSync(path, how(readFileSync(path)));

  it.each([
    ['is gone', (path: string) => rmSync(path)],
    ['is empty', (path: string) => writeFileSync(path, '')],
    ['has lost its last record', (path: string) => change(path, (all) => Buffer.concat(recordsOf(all).slice(0, -1)))],
    ['is cut within its last record', (path: string) => change(path, (all) => all.subarray(0, -9))],
  ])('whose newest block %s is damaged, because its index knows more', async (_, harm) => {
    const root = copy();
    harm(fileOf(root, ACL, '1.blk'));
    for (const hasCrashed of [false, true]) expect(Object.keys(await findDamage(root, hasCrashed))).toEqual([ACL]);
  });

  it('that ends as its index says has no half-written record', async () => {
    const root = copy();
    change(fileOf(root, ACL, '1.blk'), (bytes) => {
      recordsOf(bytes).at(-1).fill(0x55, 0, 22);
      return bytes;
    });
    expect(await findDamage(root)).toMatchObject({ [ACL]: { blocks: [1], hasLostEnd: true } });
  });

  it('is sound with a damaged index, or without one', async () => {
    const root = copy();
    change(fileOf(root, ACL, 'index.db'), (bytes) => flipped(bytes, 20));
    rmSync(fileOf(root, 'CHAT_main', 'index.db'));
    writeFileSync(fileOf(root, 'DLV_main', 'index.db'), '');
    expect(await findDamage(root)).toEqual({});
  });

  it('is sound with a new empty block, and damaged if a block before that is empty after a crash', async () => {
    const root = copy();
    writeFileSync(fileOf(root, ACL, '2.blk'), '');
    expect(await findDamage(root, true)).toEqual({});
    writeFileSync(fileOf(root, ACL, '1.blk'), '');
    expect(await findDamage(root, true)).toMatchObject({ [ACL]: { blocks: [1] } });
  });

  it('is left to the broker in the middle of a purge', async () => {
    const root = copy();
    const moved = fileOf(root, ACL, '../__new_msgs__/1.blk');
    mkdirSync(dirname(moved));
    renameSync(fileOf(root, ACL, '1.blk'), moved);
    expect(await findDamage(root, true)).toEqual({});
  });

  it('in a format that the check does not know is neither sound nor damaged', async () => {
    const [compressed, later] = [copy(), copy()];
    writeFileSync(fileOf(compressed, ACL, '1.blk'), 'cmp\x01 and more bytes');
    await expect(findDamage(compressed)).rejects.toThrow('it is compressed');
    const checksum = await checksumFor(ACL);
    change(fileOf(later, ACL, 'index.db'), (bytes) => {
      const body = bytes.subarray(0, -8).fill(5, 1, 2);
      return Buffer.concat([body, checksum(body)]);
    });
    await expect(findDamage(later)).rejects.toThrow('unknown format 5');
  });

  it('is read no further once the check is stopped', async () => {
    const account = basename(dirname(dirname(checkedStreams(sample)[0])));
    const files = new StreamFiles({ root: sample, account, stream: ACL, isChat: false });
    const stop = new AbortController();
    const found = files.findDamage({ hasCrashed: true, signal: stop.signal, progress: () => stop.abort() });
    await expect(found).rejects.toThrow('aborted');
  });
});

it('only the files of nats-server 2.15 are known', () => {
  const versions = ['2.14.9', '2.15.0', '2.15.12', '2.15.2-RC.1', '2.16.0', '2.150.0', '3.15.0'];
  expect(versions.filter(hasKnownFiles)).toEqual(['2.15.0', '2.15.12', '2.15.2-RC.1']);
});

it('the check is on unless its variable says otherwise, in any usual spelling', () => {
  const isOn = (text) => readStoreCheck({ COTAL_STORE_CHECK: text });
  expect([undefined, '', 'on', '1', 'TRUE'].map(isOn)).not.toContain(false);
  expect(['off', 'OFF ', '0', 'false', 'no'].map(isOn)).not.toContain(true);
  expect(() => isOn('of')).toThrow('COTAL_STORE_CHECK must be "on" or "off", not "of"');
});

/** The files of a workspace's broker, while it is down. */
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { expect } from 'vitest';

/** The folders of the streams that `cotal up` checks. */
export const checkedStreams = (root: string): string[] =>
  globSync(
    `${root}/.cotal/broker/store/jetstream/*/streams/{CHAT,INBOX,DLV,KV_cotal_{acl,auth,members,channels,lanes,delivery,manager}}_*`,
  );

/** The paths of a stream's blocks, the oldest first. */
export const blocksOf = (root: string, stream: string): string[] =>
  globSync(`${root}/.cotal/broker/store/jetstream/*/streams/${stream}/msgs/*.blk`).sort((a, b) =>
    a.localeCompare(b, 'en', { numeric: true }),
  );

export function recordsOf(bytes: Buffer): Buffer[] {
  const records: Buffer[] = [];
  for (let at = 0; at < bytes.length; at += records.at(-1).length)
    records.push(bytes.subarray(at, at + (bytes.readUInt32LE(at) % 2 ** 31)));
  return records;
}

/** Flips a bit in the first occurrence of the text in a stream. Returns the file, with its new content. */
export function flipBit(root: string, stream: string, text: string): { path: string; bytes: Buffer } {
  const path = blocksOf(root, stream).find((each) => readFileSync(each).includes(text));
  expect(path, `${text} in ${stream}`).toBeDefined();
  const bytes = readFileSync(path);
  bytes[bytes.indexOf(text) + 1] ^= 1;
  writeFileSync(path, bytes);
  return { path, bytes };
}

/** What the check of `cotal up` finds, by stream. */
export async function findDamage(root: string, hasCrashed?: boolean) {
  const { StreamFiles } = await import('../../src/services/local/broker/store-files/stream-files.ts');
  const broker = await import('../../src/services/local/broker/broker.ts');
  const found = {};
  for (const folder of checkedStreams(root)) {
    const [stream, account] = [basename(folder), basename(dirname(dirname(folder)))];
    const files = new StreamFiles({ root, account, stream, isChat: stream.startsWith('CHAT_') });
    const damage = await files.findDamage({
      hasCrashed: hasCrashed ?? broker.hasCrashed(root),
      signal: new AbortController().signal,
      progress: () => {},
    });
    if (damage !== undefined) found[stream] = damage;
  }
  return found;
}

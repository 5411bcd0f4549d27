/** DLV has lost its end. The copies that were there look confirmed, and only the marks tell `up` that they were not. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { streams } from '../../../src/domain/wire/subjects.ts';
import { restoreMarksBeyondDlv } from '../../../src/launcher/rebuild/older-steps.ts';
import { type Reader, receiveAfterRestart, receiveAll } from '../../support/pending.ts';
import { SPACE } from '../../support/period.ts';
import { ann, handedOff, turn } from '../../support/reader.ts';

/** Runs the step of `up` that repairs the marks, on the memory broker. */
async function repairMarks({ broker, serving, mark }: Reader) {
  const root = mkdtempSync(join(tmpdir(), 'older-dlv-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const { chat, inbox, dlv } = streams(SPACE);
  const stored = { [chat]: broker.chat, [inbox]: broker.inbox, [dlv]: broker.dlv };
  await serving.fanout.open();
  await restoreMarksBeyondDlv({
    ...serving.ports,
    root,
    space: SPACE,
    state: async (name) => ({ last_seq: stored[name].lastSeq }),
    messages: (name) => stored[name].all(),
    marks: async () => [{ member: ann, mark: await mark() }],
    acls: async () => [],
  });
}

it.each<[string, (reader: Reader) => unknown]>([
  ['made them', () => {}],
  [
    'made no copy',
    async ({ writeRow, store, run }) => {
      writeRow('dev', { state: 'left', leaveCursor: 3 });
      await store(4, { channel: 'dev', generation: 2 }).then(run);
    },
  ],
])('the posts of the copies that DLV has lost arrive after the repair, if the last step %s', async (_, lastStep) => {
  const reader = await handedOff(3);
  await lastStep(reader);
  reader.broker.dlv.rewind(1);
  await repairMarks(reader);
  expect(await receiveAfterRestart(reader)).toEqual([1, 2, 3]);
});

it('the late confirmation of a lost copy does not count for a new copy with the same sequence', async () => {
  const reader = await handedOff(2);
  const { broker, faults, recover, hear, store, run, remove, entries } = reader;
  broker.dlv.rewind(1);
  const release = faults.hold('copies.held', 1);
  const recovering = recover();
  await turn();
  hear(2);
  release();
  await recovering;
  await store(3).then(run);
  await remove();
  expect(entries()).toEqual([1, 3]);
  expect(await receiveAll(reader)).toEqual([1, 3]);
});

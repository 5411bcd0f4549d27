/** An entry whose body is nowhere is dropped, and a body without entries is removed. An unanswered read proves neither. */
import { expect, it } from 'vitest';
import { INLINE_BYTES } from '../../../src/domain/wire/body.ts';
import { chatSubject } from '../../../src/domain/wire/subjects.ts';
import { encodeRow } from '../../support/memory/rows.ts';
import { receiveAfterRestart, receiveAll, restart } from '../../support/pending.ts';
import { SPACE } from '../../support/period.ts';
import { ann, bob, cyd, startReader, turn } from '../../support/reader.ts';
import { until } from '../../support/until.ts';

/** The sequence of the body in INBOX. Its span follows, and then the entries. */
const BODY = 1;

/** The writer has stored a large post for ann and bob, whose entries share one body. */
async function largePost() {
  const reader = await startReader();
  const { broker, serving, writeRow, post } = reader;
  const { fanout } = serving;
  for (const member of [ann, bob]) writeRow('ops', {}, member);
  await turn();
  await fanout.open();
  fanout.subscribe({ waiting: () => {}, lost: () => {} });
  const small = JSON.parse(Buffer.from(post('local.sender', 'ops', 'p1')).toString());
  const data = encodeRow({ ...small, parts: [{ kind: 'text', text: 'x'.repeat(INLINE_BYTES) }] });
  broker.chat.publish({ subject: chatSubject(SPACE, 'local.sender', 'ops'), data });
  await until(() => fanout.position === 1, 'the post is received');
  await fanout.route();
  await fanout.storeRound();
  await fanout.settle();
  expect(broker.inbox.size).toBe(4);
  return reader;
}

it('a post whose body is lost arrives from CHAT, though the first read of CHAT gets no answer', async () => {
  const before = await largePost();
  before.broker.inbox.remove(BODY);
  const reader = await restart(before);
  reader.faults.silent('posts.range', 1);
  if ((await reader.recover()) === 'failed') await reader.lane();
  expect(await receiveAll(reader)).toEqual([1]);
});

it('a post that has left CHAT arrives, though the search for its body’s entries gets no answer', async () => {
  const reader = await largePost();
  reader.broker.chat.remove(1);
  reader.faults.silent('entries.anyBetween', 1);
  await reader.serving.survey.make({ all: true });
  await turn();
  expect(await receiveAfterRestart(reader)).toEqual([1]);
});

it('the post of a skipped copy arrives, though the first read of its body gets no answer', async () => {
  const reader = await largePost();
  const { broker, serving, faults, run, lane } = reader;
  await run();
  const [copy] = broker.deliveries.take(ann, 1);
  broker.deliveries.passOver(ann, copy.seq);
  await serving.survey.make({ all: false });
  await serving.survey.make({ all: false });
  faults.silent('entries.bodies', 1);
  if ((await lane()) === 'failed') await lane();
  expect(await receiveAfterRestart(reader)).toEqual([1]);
});

it('the removal of a lost body takes no entries that another daemon has stored at its sequences', async () => {
  const stale = await largePost();
  await stale.serving.survey.make({ all: true });
  await turn();
  stale.broker.inbox.rewind(0);
  const reader = await restart(stale);
  await reader.store([2, 3]);
  await reader.store([4, 5], { to: [cyd] });
  await receiveAll(reader, cyd);
  await stale.serving.survey.make({ all: true });
  await turn();
  expect(reader.entries()).toEqual([2, 3]);
});

import { expect, it } from 'vitest';
import { RECENT_MAX } from '../../../src/connectors/mcp/keeper.ts';
import { PostRecord } from '../../../src/connectors/mcp/post-record.ts';

const receiptsOf = (items) => items.map(({ receipt }) => receipt);

function recordOf(...receipts: string[]) {
  const record = new PostRecord();
  const hold = (receipt: string, id = receipt) =>
    record.hold({ receipt, print: id, isAddressed: true, page: { id } }, { kind: 'ahead', post: {} }, 0);
  const show = (...items) => record.change(items, { type: 'inbox.answered' });
  return { record, hold, show, items: receipts.map((receipt) => hold(receipt)) };
}

it('a held post is due until it is shown, and due as a repeat if that is wanted', () => {
  const { record, show, items } = recordOf('a', 'b');
  show(items[0]);
  expect([receiptsOf(record.shown), receiptsOf(record.due)]).toEqual([['a'], ['b']]);
  record.change(items, { type: 'repeat.wanted' });
  expect(record.due.map(({ page }) => page)).toEqual([{ id: 'a', repeated: true }, { id: 'b' }]);
});

it('a stopped turn shelves the posts that were shown before it, until the person prompts again', () => {
  const { record, show, items } = recordOf('before', 'after');
  show(items[0]);
  record.noteStoppedTurn(1);
  show(items[1]);
  record.noteStoppedTurn(1);
  record.change(items, { type: 'repeat.wanted' });
  expect([receiptsOf(record.shelved), receiptsOf(record.due)]).toEqual([['before'], ['after']]);
  record.noteStoppedTurn(undefined);
  expect([record.shelved, receiptsOf(record.due)]).toEqual([[], ['before', 'after']]);
});

it.each(['cancelled', 'withdrawn'])('a %s job is listed until its end is reported, and only if it was shown', (end) => {
  const { record, show, items } = recordOf('shown', 'unseen');
  show(items[0]);
  record.change(items, { type: `post.${end}` });
  expect([receiptsOf(record[end]), record.held]).toEqual([['shown'], []]);
  record.markEndsReported(record[end]);
  expect(record[end]).toEqual([]);
});

it('an id names the one shown post that has it, or else the last that has ended', () => {
  const { record, hold, show } = recordOf();
  const [older, newer] = [hold('older', 'same'), hold('newer', 'same')];
  expect(() => record.withName('same')).toThrow('0 of your unconfirmed posts');
  show(older, newer);
  expect(() => record.withName('same')).toThrow('2 of your unconfirmed posts');
  expect(record.withName('newer').item).toBe(newer);
  record.change([newer], { type: 'post.ended' });
  expect([record.withName('same').item, record.withPrint('same')]).toEqual([older, older]);
  record.change([older], { type: 'post.ended' });
  expect(record.withName('same').item).toBe(older);
});

it('the record forgets the posts that ended first, and the held ones only when it is told to', () => {
  const { record, hold } = recordOf('held');
  for (let nth = 0; nth <= RECENT_MAX; nth++) record.change([hold(`${nth}`)], { type: 'post.ended' });
  const states = () => ['held', '0', '1'].map((receipt) => record.get(receipt)?.state);
  expect(states()).toEqual(['unseen', undefined, 'ended']);
  record.forgetHeld();
  expect(states()).toEqual([undefined, undefined, 'ended']);
});

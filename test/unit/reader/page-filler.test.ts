import { describe, expect, it } from 'vitest';
import { REPLY_FRAME } from '../../../src/domain/wire/ops/limits.ts';
import { encodeReply } from '../../../src/domain/wire/rail.ts';
import { firstThatFit, PageFiller } from '../../../src/services/requests/page-filler.ts';

const MAX = REPLY_FRAME + 1_000;
const post = (seq, chars) => ({ seq, text: 'ü'.repeat(chars) });
const isSent = (data) => JSON.parse(Buffer.from(encodeReply('op', { ok: true, data }, MAX)).toString()).ok;

describe('a page of an answer', () => {
  it('counts bytes, and leaves a post that does not fit for the next page', () => {
    const page = new PageFiller(MAX);
    expect([1, 2, 3].map((seq) => page.addPost(post(seq, 200)))).toEqual([true, true, false]);
    expect(page.content).toEqual({ items: [post(1, 200), post(2, 200)] });
  });

  it('names a post that fits into no reply, and goes on', () => {
    const page = new PageFiller(MAX);
    for (const each of [post(1, 1), post(2, 600), post(3, 1)]) page.addPost(each);
    expect(page.content).toEqual({ items: [post(1, 1), post(3, 1)], omitted: [{ seq: 2, bytes: 1_220 }] });
  });

  it('does not outgrow its reply by naming such posts', () => {
    const page = new PageFiller(MAX);
    for (let seq = 1; seq <= 200; seq++) page.addPost(post(seq, 600));
    expect(isSent(page.content)).toBe(true);
  });

  it('has the first items that fit beside the rest of the answer, and at least one', () => {
    const items = [post(1, 200), post(2, 200), post(3, 200), post(4, 1)];
    expect(firstThatFit(items, MAX)).toEqual(items.slice(0, 2));
    expect(firstThatFit(items, MAX, 'x'.repeat(300))).toEqual(items.slice(0, 1));
    expect(firstThatFit([post(1, 600), post(2, 1)], MAX)).toEqual([post(1, 600)]);
  });
});

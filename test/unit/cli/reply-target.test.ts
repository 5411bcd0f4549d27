/** The post that a typed reply names, in a history whose search does not end in time. */
import { expect, it } from 'vitest';
import { replyTarget } from '../../../src/connectors/replies/reply-target.ts';

const recent = { id: 'recent', channel: 'team.big', from: { id: 'local.ann' } };
const agent = {
  history: async () => ({ items: [{ seq: 90_000, msg: recent }] }),
  thread: async (_channel, _id, { after }) => {
    if (after > 0) throw new Error('the time is over');
    return { items: [], after: 4_000, more: true };
  },
};

it.each(['#90000', 'recent'])('a reply to %s is for the author of that recent post', async (typed) => {
  expect(await replyTarget(agent, 'team.big', typed, {})).toMatchObject({
    replyTo: 'recent',
    author: 'local.ann',
    warnings: [],
  });
});

it('a reply to a post that was not reached is for nobody, and its sender is told', async () => {
  const { author, warnings } = await replyTarget(agent, 'team.big', 'older', {});
  expect([author, warnings]).toEqual([undefined, [expect.stringContaining('not marked for the author')]]);
});

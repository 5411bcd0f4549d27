/** A post keeps the time at which it was made. `cli/provider/hosted-posts` has that of a hosted message, and `cli/posts/stock-posts` of another client. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { offices } from '../../support/office.ts';

const { office } = offices();
const HOUR_MS = 3_600_000;

/** Only the call itself is made an hour ago. */
function anHourAgo(call) {
  const madeAt = Date.now() - HOUR_MS;
  const clock = vi.spyOn(Date, 'now').mockReturnValue(madeAt);
  onTestFinished(() => clock.mockRestore());
  const result = call();
  clock.mockRestore();
  return result.then(() => madeAt);
}

it('a post has the time of its call on a channel, as a direct post, as a reply, and as a reply by id', async () => {
  const { boss, clerk, to } = await office();
  await boss.join('team.times');
  await boss.post({ to, text: 'question', id: 'q' });
  const { items } = await clerk.thread(`to.${to}`, 'q');
  const ways = [
    () => clerk.post({ channel: 'team.times', text: 'on a channel' }),
    () => clerk.post({ to: boss.name, text: 'direct' }),
    () => clerk.reply(items[0].msg, { text: 'reply' }),
    () => clerk.post({ channel: `to.${to}`, replyTo: 'q', text: 'reply by id' }),
  ];
  const times = [];
  for (const way of ways) times.push(await anHourAgo(way));
  const got = [];
  for await (const post of boss.read({ follow: true, limit: ways.length })) got.push(post.message.ts);
  expect(got).toEqual(times);
});

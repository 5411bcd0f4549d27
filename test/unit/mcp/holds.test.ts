/** What the daemon learns of the posts that a server with `--confirm explicit` holds, and of its open questions. */
import { expect, it, vi } from 'vitest';
import { REPORT_MS, REPORTED_MAX } from '../../../src/domain/wire/reports.ts';
import { shortId } from '../../../src/services/short-id.ts';
import { confirmer, idle, idsOf } from '../../support/mailbox.ts';

it('a post that was found is held during the call, and free after it unless the answer has it', async () => {
  const { mailbox, keeper, agent, settle } = confirmer();
  for (const id of ['fits', 'left', 'beyond the limit']) mailbox.send(id);
  const { items } = await keeper.addressed(agent, { limit: 2 });
  expect(mailbox.reported).toEqual(['fits', 'left']);
  await keeper.reports.report();
  expect(mailbox.reported).toEqual(['fits', 'left']);
  await settle(keeper.keepAhead(agent, items.slice(0, 1)));
  expect(mailbox.reported).toEqual(['fits']);
});

it('a call that keeps nothing of what it has found frees that at once', async () => {
  const { mailbox, keeper, agent, settle } = confirmer();
  mailbox.send('post');
  await keeper.addressed(agent, {});
  await settle([]);
  expect([mailbox.reported, mailbox.connections.size]).toEqual([[], 0]);
});

it('a server that holds nothing sends no report, neither at first nor after its last', async () => {
  const { mailbox, keeper, take, settle, show } = confirmer();
  const requestsOfEmptyCall = async () => {
    await idle();
    mailbox.requests.length = 0;
    await settle(await take('ahead'));
    return [...mailbox.requests, vi.getTimerCount()];
  };
  expect(await requestsOfEmptyCall()).toEqual(['peekAddressed', 0]);
  await show('ahead', 'post');
  await keeper.confirm(['post']);
  expect(await requestsOfEmptyCall()).toEqual(['peekAddressed', 0]);
});

it('a report waits for a read that is under way, so that it does not free what that read finds', async () => {
  const { mailbox, keeper, agent, show } = confirmer();
  await show('ahead', 'held');
  mailbox.send('found');
  const answer = Promise.withResolvers();
  mailbox.delay = answer.promise;
  const crossing = [keeper.addressed(agent, {}), keeper.reports.report()];
  await idle();
  answer.resolve();
  await Promise.all(crossing);
  expect(mailbox.reported).toEqual(['found', 'held']);
});

it('a read that has failed stops no later one', async () => {
  const { mailbox, take } = confirmer();
  mailbox.send('post');
  mailbox.daemon = 'silent';
  await expect(take('ahead')).rejects.toMatchObject({ code: 'rail.silent' });
  mailbox.daemon = 'up';
  expect(idsOf(await take('ahead'))).toEqual(['post']);
});

it('a report has each post once, with the time since it was taken, and says whether a read is open', async () => {
  const { mailbox, keeper, take, show } = confirmer();
  await vi.advanceTimersByTimeAsync(100);
  const { print } = mailbox.send('ahead');
  await take('ahead');
  await vi.advanceTimersByTimeAsync(30);
  await keeper.reports.report();
  expect(mailbox.report).toEqual({ posts: [{ print, ms: 30 }], asking: [] });
  await show('copy', 'copy');
  expect(mailbox.report.reads).toBe(true);
});

it('of more posts than a report takes, the newest stay held', async () => {
  const { mailbox, show } = confirmer();
  await show('ahead', 'oldest', ...Array.from({ length: REPORTED_MAX }, (_, at) => `${at}`));
  expect(mailbox.reported).toHaveLength(REPORTED_MAX);
  expect(mailbox.reported).not.toContain('oldest');
});

it('holds last on one connection, and on a new one when that is cut off', async () => {
  const { mailbox, show } = confirmer();
  await show('ahead', 'post');
  const [first] = mailbox.connections;
  await vi.advanceTimersByTimeAsync(2 * REPORT_MS.busy.lasts);
  expect([mailbox.reported, mailbox.connections.size, mailbox.connections.has(first)]).toEqual([['post'], 1, true]);
  first.whyCutOff = 'the mesh has moved';
  await vi.advanceTimersByTimeAsync(2 * REPORT_MS.busy.lasts);
  expect([mailbox.reported, mailbox.connections.size, mailbox.connections.has(first)]).toEqual([['post'], 1, false]);
});

it('a question is reported on the connection of its ask for as long as that waits, however it ends', async () => {
  const { mailbox, keeper, agent, show } = confirmer();
  const [id, reply] = ['a long id '.repeat(20), Promise.withResolvers()];
  const asking = keeper.reports.whileAsking(agent, id, () => reply.promise);
  await idle();
  expect([mailbox.report.asking, mailbox.connections.size]).toEqual([[shortId(id)], 0]);
  await show('ahead', 'post');
  await vi.advanceTimersByTimeAsync(2 * REPORT_MS.busy.lasts);
  expect([mailbox.report.asking, mailbox.reported]).toEqual([[shortId(id)], ['post']]);
  reply.resolve('reply');
  expect(await asking).toBe('reply');
  await expect(keeper.reports.whileAsking(agent, 'failed', () => Promise.reject('aborted'))).rejects.toBe('aborted');
  await idle();
  expect(mailbox.report.asking).toEqual([]);
});

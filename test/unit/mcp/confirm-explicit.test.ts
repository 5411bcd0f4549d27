/** Which posts a server with `--confirm explicit` holds, shows and confirms. */
import { describe, expect, it, vi } from 'vitest';
import { RECENT_MAX } from '../../../src/connectors/mcp/keeper.ts';
import { inFakeTime } from '../../support/fake-time.ts';
import { confirmer, idle, idsOf, knows, named, WAYS } from '../../support/mailbox.ts';

const notHeld = (count: number) => ({ code: 'mcp.not-held', facts: { count } });
const pendingAgain = (count: number) => ({ code: 'mcp.pending-again', facts: { count } });
const repeats = (items) => items.map(({ page }) => [page.id, page.repeated === true]);

describe.each(WAYS)('a post that is taken as %s', (way) => {
  it('stays pending and held until the model confirms it, and then the server lets go of everything', async () => {
    const { mailbox, keeper, show } = confirmer();
    const [first, second] = await show(way, 'first', 'second');
    expect(keeper).toMatchObject({
      isExplicit: true,
      due: [],
      record: { cancelled: [] },
      aheadCount: way === 'ahead' ? 2 : 0,
    });
    expect(mailbox).toMatchObject({ pending: ['first', 'second'], reported: ['first', 'second'] });

    await keeper.confirm([first.receipt]);
    await idle();
    expect(keeper).toMatchObject({ held: [second.receipt], shown: [second], record: { cancelled: [] } });
    expect(mailbox).toMatchObject({ pending: ['second'], reported: ['second'] });
    expect(mailbox.pulled).toEqual(way === 'copy' ? ['second'] : []);

    await keeper.confirm(['second']);
    await idle();
    expect([keeper.held, mailbox.pending, mailbox.reported, mailbox.connections.size]).toEqual([[], [], [], 0]);
  });

  it('cannot be confirmed before the model has seen it, and is due until an answer has reached the model', async () => {
    const { mailbox, keeper, take, settle, show } = confirmer();
    await show(way, 'seen');
    mailbox.send('unseen');
    const items = await settle(await take(way), 'unseen');
    keeper.repeat(items);
    expect([repeats(keeper.due), idsOf(keeper.shown)]).toEqual([[['unseen', false]], ['seen']]);
    await expect(keeper.confirm(['seen', 'unseen'])).rejects.toMatchObject(notHeld(0));
    expect(mailbox.pending).toEqual(['seen', 'unseen']);
    await settle(keeper.due);
    await keeper.confirm(['unseen']);
    expect(mailbox.pending).toEqual(['seen']);
  });

  it('is repeated once if the model may have missed it, and can be confirmed meanwhile', async () => {
    const { mailbox, keeper, settle, show } = confirmer();
    keeper.repeat(await show(way, 'confirmed', 'repeated'));
    await keeper.confirm(['confirmed']);
    expect([repeats(keeper.due), idsOf(keeper.shown)]).toEqual([[['repeated', true]], ['repeated']]);
    keeper.repeat(await settle(keeper.due));
    expect([keeper.due, mailbox.pending]).toEqual([[], ['repeated']]);
  });

  it('may be confirmed twice, in one call or in two, and even while no daemon answers', async () => {
    const { mailbox, keeper, show } = confirmer();
    const [{ receipt }] = await show(way, 'post', 'other');
    await keeper.confirm([receipt, 'post']);
    await keeper.confirm([receipt]);
    mailbox.daemon = 'silent';
    await keeper.confirm(['post']);
    expect([mailbox.pending, idsOf(keeper.shown)]).toEqual([['other'], ['other']]);
  });

  it('is not called confirmed after a restore, whether it was held or confirmed then, and is shown again', async () => {
    const { mailbox, keeper, take, settle } = confirmer();
    for (const id of ['answered', 'held']) mailbox.send(id);
    const restore = mailbox.backUp();
    await settle(await take(way));
    await keeper.confirm(['answered']);
    restore();
    await expect(keeper.confirm(['answered', 'held'])).rejects.toMatchObject(pendingAgain(2));
    await idle();
    expect([keeper.held, mailbox.pending]).toEqual([[], ['answered', 'held']]);
    expect(idsOf(await settle(await take(way)))).toEqual(['answered', 'held']);
    await keeper.confirm(['answered', 'held']);
    expect(mailbox.pending).toEqual([]);
  });

  it('is neither shown nor confirmed once the agent may no longer read it', async () => {
    const { mailbox, keeper, show } = confirmer();
    const items = await show(way, 'barred', 'allowed');
    keeper.repeat(items);
    keeper.withdraw([items[0].receipt]);
    keeper.repeat(items);
    expect([idsOf(keeper.due), keeper.record.cancelled]).toEqual([['allowed'], []]);
    expect(mailbox.pulled).not.toContain('barred');
    await expect(keeper.confirm(['barred'])).rejects.toMatchObject(pendingAgain(1));
    expect(mailbox.pending).toEqual(['barred', 'allowed']);
  });

  it('goes back when the server closes, and its receipt then confirms nothing', async () => {
    const { mailbox, keeper, settle, show } = confirmer();
    const items = await show(way, 'post');
    await keeper.close();
    await settle(items);
    await expect(keeper.confirm(['post'])).rejects.toMatchObject(notHeld(0));
    expect(mailbox).toMatchObject({ pending: ['post'], pulled: [], reported: [] });
  });
});

describe('the name of a post', () => {
  it('confirms nothing if it is an id that two unconfirmed posts have', async () => {
    const { mailbox, keeper, take, settle } = confirmer();
    for (const from of ['local.bob', 'local.cy']) mailbox.send('same', { from });
    const [older, newer] = await settle(await take());
    await expect(keeper.confirm(['same'])).rejects.toMatchObject(notHeld(2));
    expect(mailbox.pending).toHaveLength(2);
    await keeper.confirm([newer.receipt]);
    expect(named(keeper, ['same', newer.receipt])).toEqual([older, newer]);
    await keeper.confirm(['same']);
    expect([mailbox.pending, named(keeper, ['same'])]).toEqual([[], [older]]);
  });

  it('is forgotten after many later posts have ended, but never while the post is held', async () => {
    const { mailbox, keeper, agent, show } = confirmer();
    const later = Array.from({ length: RECENT_MAX }, (_, at) => `later ${at}`);
    await show('ahead', 'held', 'oldest', ...later);
    for (const id of ['oldest', ...later]) mailbox.change(id, { state: 'absent' });
    await keeper.withdrawEnded(agent);
    expect(idsOf(keeper.shown)).toEqual(['held']);
    await keeper.confirm([later[0]]);
    await expect(keeper.confirm(['oldest'])).rejects.toMatchObject(notHeld(0));
  });
});

describe('a confirmation', () => {
  it('of a copy needs no daemon, and that of a post ahead of its copy fails without one', async () => {
    const { mailbox, keeper, show } = confirmer();
    await show('copy', 'first', 'second');
    await show('ahead', 'ahead');
    const connect = vi.spyOn(mailbox, 'agent');
    await keeper.confirm(['first']);
    expect(connect).not.toHaveBeenCalled();
    mailbox.daemon = 'silent';
    await expect(keeper.confirm(['second', 'ahead'])).rejects.toMatchObject({ code: 'rail.silent' });
    expect([mailbox.pending, idsOf(keeper.shown)]).toEqual([['ahead'], ['ahead']]);
  });

  it('that the daemon has carried out succeeds, although the daemon then falls silent', async () => {
    const { mailbox, keeper, show } = confirmer();
    await show('ahead', 'post');
    vi.spyOn(mailbox, 'checkPosts').mockRejectedValue(new Error('no answer'));
    await keeper.confirm(['post']);
    expect([mailbox.pending, keeper.held]).toEqual([[], []]);
  });

  it('of a post that has ended succeeds without a connection', async () => {
    const { mailbox, keeper, show } = confirmer();
    await show('copy', 'post');
    await keeper.confirm(['post']);
    await idle();
    vi.spyOn(mailbox, 'agent').mockImplementation(() => expect.fail('no broker'));
    await expect(keeper.confirm(['post'])).resolves.toBeUndefined();
  });

  it('of a copy from before a restore does not keep a newer post from being confirmed', async () => {
    const { mailbox, keeper, show } = confirmer();
    await show('copy', 'old');
    mailbox.backUp()();
    mailbox.send('new');
    const { items } = await keeper.addressed(mailbox.agent(), {});
    await keeper.settle(keeper.keepAhead(mailbox.agent(), items), 'seen');
    await expect(keeper.confirm(['old', 'new'])).rejects.toMatchObject(pendingAgain(1));
    expect(mailbox.pending).toEqual(['old']);
  });

  it('waits for a broker that is back soon, and no longer', async () => {
    const { mailbox, keeper, show } = confirmer();
    await show('copy', 'post');
    mailbox.unanswered = 3;
    await inFakeTime(keeper.confirm(['post']));
    expect([mailbox.pending, keeper.held]).toEqual([[], []]);
    expect(performance.now()).toBeLessThan(2_000);
  });

  it('that the broker never answers fails, keeps the post, and can be repeated', async () => {
    const { mailbox, keeper, show } = confirmer();
    await show('copy', 'copy');
    await show('ahead', 'ahead');
    mailbox.unanswered = 100;
    await expect(inFakeTime(keeper.confirm(['ahead', 'copy']))).rejects.toMatchObject({
      code: 'mcp.unconfirmed',
      facts: { reason: 'timeout' },
    });
    expect([mailbox.pending, mailbox.pulled, idsOf(keeper.shown)]).toEqual([['copy'], ['copy'], ['copy']]);
    mailbox.unanswered = 0;
    await keeper.confirm(['copy']);
    expect(mailbox.pending).toEqual([]);
  });
});

describe('a copy that arrives', () => {
  it('for a new post is shown without a request to the daemon', async () => {
    const { mailbox, take } = confirmer();
    mailbox.send('new');
    expect([idsOf(await take()), mailbox.requests]).toEqual([['new'], []]);
  });

  it('after its post was shown ahead of it is held, is not shown again, and is confirmed without a daemon', async () => {
    const { mailbox, keeper, take, show } = confirmer();
    await show('ahead', 'early');
    mailbox.handOff();
    mailbox.send('new');
    expect(idsOf(await take('copy', { limit: 1 }))).toEqual(['new']);
    expect([keeper.aheadCount, idsOf(keeper.shown), mailbox.pulled]).toEqual([0, ['early'], ['early', 'new']]);
    mailbox.daemon = 'silent';
    await keeper.confirm(['early']);
    expect(mailbox.pending).toEqual(['new']);
  });

  it('for a post whose earlier copy is held is shown again, after the other posts', async () => {
    const { mailbox, keeper, take, show } = confirmer();
    keeper.repeat(await show('copy', 'again', 'other'));
    mailbox.change('again', { reader: undefined });
    expect(idsOf(await take())).toEqual(['again']);
    expect(idsOf(keeper.due)).toEqual(['other', 'again']);
  });

  it('after its post was confirmed on the way is not shown, and does not come back', async () => {
    const { mailbox, keeper, agent, take, show } = confirmer();
    await show('ahead', 'post');
    mailbox.handOff();
    const [copy] = await mailbox.take(agent, {});
    const confirm = vi.spyOn(copy, 'confirm');
    await keeper.confirm(['post']);
    vi.spyOn(mailbox, 'take').mockResolvedValueOnce([copy]);
    expect(await take()).toEqual([]);
    expect(confirm).toHaveBeenCalledOnce();
  });

  it.each(['up', 'silent'])(
    'for a confirmed post after a restore is shown, with a daemon that is %s',
    async (daemon) => {
      const { mailbox, keeper, take, settle } = confirmer();
      mailbox.send('post');
      const restore = mailbox.backUp();
      await settle(await take());
      await keeper.confirm(['post']);
      restore();
      mailbox.daemon = daemon;
      expect([idsOf(await take()), mailbox.pending]).toEqual([['post'], ['post']]);
    },
  );
});

describe('the read that holds the copies', () => {
  const untilAborted = (_reader, { signal }) =>
    new Promise((resolve) => signal.addEventListener('abort', () => resolve([])));

  it('gives up the posts of an agent whose name another has got', async () => {
    const { mailbox, keeper, take, show } = confirmer();
    await show('copy', 'for the retired agent');
    mailbox.change('for the retired agent', { state: 'absent' });
    mailbox.member = { ...mailbox.member, uid: 'second' };
    expect([await take(), keeper.held]).toEqual([[], []]);
  });

  it('ends when it fails, so that its posts come again', async () => {
    const { mailbox, keeper, take, show } = confirmer();
    await show('copy', 'post');
    vi.spyOn(mailbox, 'take').mockRejectedValueOnce(new Error('cut off'));
    await expect(take()).rejects.toThrow('cut off');
    expect([keeper.held, mailbox.pulled]).toEqual([[], []]);
    expect(idsOf(await take())).toEqual(['post']);
  });

  it('is given up if it hangs for long after its wait', async () => {
    const { mailbox, keeper, take, show } = confirmer();
    await show('copy', 'post');
    vi.spyOn(mailbox, 'take').mockImplementation(untilAborted);
    const taking = inFakeTime(take('copy', { waitMs: 20_000 }));
    await expect(taking).rejects.toMatchObject({ code: 'mcp.holder-lost', facts: { count: 1 } });
    expect(performance.now()).toBeGreaterThan(20_000);
    expect([keeper.held, mailbox.pulled]).toEqual([[], []]);
  });

  it('keeps what it brings, however late', async () => {
    const { mailbox, take } = confirmer();
    mailbox.send('late');
    vi.spyOn(mailbox, 'take').mockImplementationOnce((...asked) =>
      untilAborted(...asked).then(() => mailbox.take(...asked)),
    );
    expect([idsOf(await inFakeTime(take())), mailbox.pulled]).toEqual([['late'], ['late']]);
  });

  it('keeps its posts when the application cancels a call that waits', async () => {
    const { mailbox, take, show } = confirmer();
    await show('copy', 'post');
    vi.spyOn(mailbox, 'take').mockImplementation(untilAborted);
    const taken = await inFakeTime(take('copy', { waitMs: 20_000, signal: AbortSignal.timeout(1) }));
    expect([taken, mailbox.pulled]).toEqual([[], ['post']]);
  });

  it('outlasts the confirmation of its last post while a call waits, and ends with a call that brings nothing', async () => {
    const { mailbox, keeper, take, settle, show } = confirmer();
    await show('copy', 'first');
    vi.spyOn(mailbox, 'take').mockImplementationOnce(async (...asked) => {
      await keeper.confirm(['first']);
      mailbox.send('second');
      return mailbox.take(...asked);
    });
    const items = await settle(await take());
    expect(mailbox.pulled).toEqual(['second']);
    await keeper.confirm([items[0].receipt]);
    await settle(await take());
    expect(mailbox.connections.size).toBe(0);
  });

  it('says that it is lost if the server closes between two of its pulls', async () => {
    const { mailbox, keeper, take, show } = confirmer();
    await show('ahead', 'post');
    mailbox.handOff();
    vi.spyOn(mailbox, 'take').mockImplementationOnce(async (...asked) => {
      const [copy] = await mailbox.take(...asked);
      await keeper.confirm(['post']);
      return [{ ...copy, isPending: () => keeper.close().then(() => false) }];
    });
    await expect(take()).rejects.toMatchObject({ code: 'mcp.holder-lost' });
  });
});

describe('a reply that ask shows', () => {
  it.each([true, false])('is held, and inbox repeats it once; heard: %s', async (isHeard) => {
    const { mailbox, keeper, agent, settle } = confirmer();
    const { print, receipt } = mailbox.send('reply');
    const [ahead] = (await agent.findAddressed({})).items;
    expect([knows(keeper, print), keeper.keepShown(agent, print, { isHeard })]).toEqual([false, undefined]);
    expect(keeper.keepShown(agent, print, { ahead, isHeard })).toBe(receipt);
    expect(repeats(keeper.due)).toEqual([['reply', true]]);
    await settle(keeper.due);
    expect(mailbox.report.posts.map(({ heard = false }) => heard)).toEqual([isHeard]);
    await keeper.confirm([receipt]);
    expect(mailbox.pending).toEqual([]);
  });

  it('keeps its receipt, and is not shown again, if inbox has shown it or it is confirmed', async () => {
    const { keeper, agent, show } = confirmer();
    const items = await show('copy', 'confirmed', 'shown');
    await keeper.confirm(['confirmed']);
    for (const { print, receipt } of items) expect(keeper.keepShown(agent, print, { isHeard: true })).toBe(receipt);
    expect([keeper.due, idsOf(keeper.shown), knows(keeper, 'another')]).toEqual([[], ['shown'], false]);
  });
});

import { beforeAll, describe, expect, it } from 'vitest';
import { chatSubject } from '../../src/domain/wire/subjects.ts';
import type { DeliveredPost, Posts, StoredPost } from '../../src/services/ports.ts';
import { until } from '../support/until.ts';
import { type Fixture, freshChannel, json, message, text } from './fixture.ts';

/** The posts, and the writer's place in them. */
export function postsContract(on: () => Fixture): void {
  describe('posts', () => {
    let posts: Posts;
    let fixture: Fixture;
    beforeAll(async () => {
      fixture = on();
      posts = (await fixture.ports()).posts;
    });
    const post = (channel: string, from = 'local.ann', id?: string) =>
      fixture.post({
        from,
        channel,
        data: json(message(fixture.space, { from, channel, ...(id === undefined ? {} : { id }) })),
      });
    const listen = (over: Posts = posts, room: (got: DeliveredPost[]) => number = () => 256) => {
      const got: DeliveredPost[] = [];
      const lost: string[] = [];
      const pulling = over.pull({
        post: (each) => got.push(each),
        room: () => room(got),
        lost: (why) => lost.push(why),
      });
      return { got, lost, stop: () => pulling.stop() };
    };
    const walk = async (of, wanted = Number.POSITIVE_INFINITY) => {
      const read = [];
      for await (const page of posts.walk({ after: 0, forwards: false, limit: 3, ...of })) {
        expect(page.length).toBeGreaterThan(0);
        if (read.push(...page) >= wanted) break;
      }
      return read.slice(0, wanted);
    };
    const newest = async (channel: string, limit: number, wanted = limit) =>
      (await walk({ channel, limit }, wanted)).map(({ seq }) => seq);
    const frontier = async () => {
      const read = await posts.frontier();
      return read.kind === 'frontier' ? read.seq : -1;
    };
    const open = async (floor = 0) => {
      const opened = await posts.open({ floor });
      if (opened.kind !== 'opened') throw new Error(JSON.stringify(opened));
      return opened;
    };

    it('every post advances the last sequence of CHAT', async () => {
      const before = await frontier();
      const seq = await post(freshChannel());
      expect([seq, await frontier()]).toEqual([before + 1, before + 1]);
    });

    it('the writer’s consumer delivers posts in order and unchanged, and its ack floor rises as they are acknowledged', async () => {
      const pull = listen();
      await until(async () => pull.got.at(-1)?.seq === (await frontier()), 'what is there');
      posts.settle({ posts: pull.got });
      const channel = freshChannel();
      const data = text('{"not":"a post"}');
      const first = await fixture.post({ from: 'local.ann', channel, data });
      const second = await post(channel);
      await until(
        () => pull.got.at(-1)?.seq === second,
        () => pull.got.map(({ seq }) => seq),
      );
      const [one, two] = pull.got.slice(-2);
      expect([one?.seq, two?.seq]).toEqual([first, second]);
      expect(Buffer.from(one?.data ?? []).toString()).toBe('{"not":"a post"}');
      expect(one?.subject).toBe(chatSubject(fixture.space, 'local.ann', channel));
      const floor = async () => {
        const read = await posts.consumerInfo();
        return read.kind === 'info' ? read.floor : -1;
      };
      expect(await floor()).toBeLessThan(first);
      if (two !== undefined) posts.settle({ posts: [two] });
      if (one !== undefined) posts.settle({ posts: [one] });
      await until(async () => (await floor()) === second, floor);
      expect(await open()).toEqual({ kind: 'opened', position: second, floor: second, unsettled: 0, made: false });
      await pull.stop();
    });

    it('a post delivered to the writer but not acknowledged is not redelivered by a new pull, but can still be read by sequence', async () => {
      const pull = listen();
      const owed = await post(freshChannel());
      await until(() => pull.got.some(({ seq }) => seq === owed), 'the post');
      await pull.stop();
      const again = listen();
      const next = await post(freshChannel());
      await until(() => again.got.some(({ seq }) => seq === next), 'the next post');
      expect(again.got.map(({ seq }) => seq)).toEqual([next]);
      expect(await open()).toMatchObject({ position: next, floor: owed - 1, unsettled: 2 });
      const held = await posts.between({ after: owed - 1, upTo: next });
      expect(held.kind === 'read' && held.posts.map(({ seq }) => seq)).toEqual([owed, next]);
      expect(await posts.between({ after: next, upTo: next })).toEqual({ kind: 'read', posts: [] });
      expect(await posts.between({ after: owed - 1, upTo: next, bytes: 0 })).toEqual({ kind: 'read', posts: [] });
      // Settled without the delivery, and by the one that came.
      posts.settle({ posts: [...(held.kind === 'read' ? held.posts.slice(0, 1) : []), ...again.got] });
      await until(
        async () => {
          const place = await posts.consumerInfo();
          return place.kind === 'info' && place.floor === next;
        },
        () => posts.consumerInfo(),
      );
      await again.stop();
    });

    it('on request, the unacknowledged posts come again before a new one, and no acknowledged one does', async () => {
      const unsettled = (count) =>
        until(
          async () => (await posts.consumerInfo()).unsettled === count,
          () => posts.consumerInfo(),
        );
      const pull = listen();
      const seqs = [await post(freshChannel()), await post(freshChannel()), await post(freshChannel())];
      await until(() => pull.got.length === 3, 'the posts');
      await pull.stop();
      posts.settle({ posts: [pull.got[1]] });
      await unsettled(2);
      const next = await post(freshChannel());
      expect(await posts.redeliver({ seqs })).toEqual({ kind: 'asked' });
      const again = listen();
      await until(() => again.got.some(({ seq }) => seq === next), 'the next post');
      expect(again.got.map(({ seq }) => seq)).toEqual([seqs[0], seqs[2], next]);
      posts.settle({ posts: again.got });
      await unsettled(0);
      await again.stop();
    });

    it('the writer’s pull of posts pauses while its buffer is full, and resumes when there is room again', async () => {
      let most = 2;
      const pull = listen(posts, (got) => most - got.length);
      const seqs: number[] = [];
      for (let n = 0; n < 5; n++) seqs.push(await post(freshChannel()));
      const arrived = (count: number) =>
        until(
          () => pull.got.length === count,
          () => pull.got.map(({ seq }) => seq),
        );
      await arrived(2);
      expect(await open()).toMatchObject({ position: seqs[1] });
      most = 5;
      posts.settle({ posts: pull.got });
      await arrived(5);
      expect(pull.got.map(({ seq }) => seq)).toEqual(seqs);
      posts.settle({ posts: pull.got });
      await pull.stop();
    });

    it('the writer’s pull of posts delivers no post and no error after it was stopped', async () => {
      const pull = listen();
      await pull.stop();
      const other = listen();
      const seq = await post(freshChannel());
      await until(() => other.got.some((each) => each.seq === seq), 'the other pull');
      expect([pull.got, pull.lost]).toEqual([[], []]);
      posts.settle({ posts: other.got });
      await other.stop();
    });

    it('after the writer’s consumer is deleted, a recreated one delivers only the posts after the writer’s floor', async () => {
      const pull = listen();
      await until(async () => (await open()).position === (await frontier()), 'the pull');
      await fixture.deleteFanout();
      await until(
        () => pull.lost.length > 0,
        () => pull.got.length,
      );
      expect(pull.lost).toHaveLength(1);
      const channel = freshChannel();
      const kept = await post(channel);
      const later = await post(channel);
      expect(await open(kept)).toEqual({ kind: 'opened', position: kept, floor: kept, unsettled: 0, made: true });
      expect(await open(0)).toEqual({ kind: 'opened', position: kept, floor: kept, unsettled: 0, made: false });
      const again = listen();
      await until(
        () => again.got.some(({ seq }) => seq === later),
        () => again.got,
      );
      expect(again.got.map(({ seq }) => seq)).toEqual([later]);
      posts.settle({ posts: again.got });
      await again.stop();
      await pull.stop();
    });

    it('the writer’s pull of posts reports an error if its consumer does not exist', async () => {
      const floor = await frontier();
      await fixture.deleteFanout();
      const pull = listen();
      await until(() => pull.lost.length > 0, 'the loss');
      expect(pull.got).toEqual([]);
      expect((await open(floor)).made).toBe(true);
    });

    it('a channel’s posts between two sequences are read in pages, whoever posted them', async () => {
      const channel = freshChannel();
      const before = await post(channel);
      const wanted: number[] = [];
      for (let n = 0; n < 300; n++) wanted.push(await post(channel, n % 2 === 0 ? 'local.ann' : 'local.bob'));
      await post(`${channel}.below`);
      await post(freshChannel());
      const after = await post(channel);
      const pages: StoredPost[][] = [];
      const read = await posts.range({ channel, after: before, upTo: after - 1 }, async (page) => {
        pages.push(page);
        return true;
      });
      expect(read).toEqual({ kind: 'read', first: 0 });
      expect(pages.length).toBeGreaterThan(1);
      expect(pages.flat().map(({ seq }) => seq)).toEqual(wanted);
      expect(await posts.range({ channel, after, upTo: after + 10 }, async () => true)).toEqual({
        kind: 'read',
        first: 0,
      });
      expect(await posts.range({ channel, after: 5, upTo: 5 }, async () => true)).toMatchObject({ kind: 'read' });
    });

    it('reading a channel’s posts between two sequences also returns those with an empty body', async () => {
      const channel = freshChannel();
      const first = await post(channel);
      const empty = await fixture.post({ from: 'local.bob', channel, data: text('') });
      const last = await post(channel);
      const seqs: number[] = [];
      const read = await posts.range({ channel, after: first - 1, upTo: last }, async (page) => {
        seqs.push(...page.map(({ seq }) => seq));
        return true;
      });
      expect([read, seqs]).toEqual([{ kind: 'read', first: 0 }, [first, empty, last]]);
    });

    it('a paged read of a channel’s posts stops after the first page, and does not report success, if the caller cancels it', async () => {
      const channel = freshChannel();
      for (let n = 0; n < 3; n++) await post(channel);
      let pages = 0;
      const read = await posts.range({ channel, after: 0, upTo: await frontier() }, async () => {
        pages++;
        return false;
      });
      expect([read.kind, pages]).toEqual(['silent', 1]);
    });

    it('after retention dropped a sender’s oldest posts, reading the channel reports the sequence where the gapless part begins', async () => {
      const channel = freshChannel();
      const seqs: number[] = [];
      for (let n = 0; n < fixture.history + 2; n++) seqs.push(await post(channel, 'local.loud'));
      const quiet = await post(channel, 'local.quiet');
      const got: number[] = [];
      const read = await posts.range({ channel, after: 0, upTo: quiet }, async (page) => {
        got.push(...page.map(({ seq }) => seq));
        return true;
      });
      expect(read).toEqual({ kind: 'read', first: seqs[2] });
      expect(got).toEqual([...seqs.slice(2), quiet]);
      const full = await posts.fullSubjects();
      expect(full.kind === 'read' && full.subjects).toContain(chatSubject(fixture.space, 'local.loud', channel));
      expect(full.kind === 'read' && full.subjects).not.toContain(chatSubject(fixture.space, 'local.quiet', channel));
    });

    it.each([
      ['the newest post of a channel with one post returns that post', 1, 1],
      ['the newest post of a channel with 2 posts returns only the later one', 2, 1],
      ['the 3 newest posts of a channel with 7 returns the last 3, newest first', 7, 3],
      ['the 7 newest posts of a channel with 7 returns all of them, newest first', 7, 7],
      ['the 8 newest posts of a channel with only 7 returns those 7, newest first', 7, 8],
      ['the 25 newest posts of a channel with 40 returns the last 25, newest first', 40, 25],
    ])('asking for %s', async (_case, many, limit) => {
      const channel = freshChannel();
      const seqs: number[] = [];
      for (let n = 0; n < many; n++) {
        await post(freshChannel(), 'local.other');
        seqs.push(await post(channel, `local.p${n % 3}`));
        if (n % 5 === 0) await post(`${channel}.x`, 'local.other');
      }
      expect(await newest(channel, limit)).toEqual(seqs.slice(-limit).reverse());
    });

    it('reading the newest posts of an empty channel returns none', async () => {
      expect(await newest(freshChannel(), 5)).toEqual([]);
    });

    it('reading a channel’s newest posts skips none, even if they are large or other channels’ posts lie between them', async () => {
      const [channel, noise] = [freshChannel(), freshChannel()];
      await post(noise);
      const seqs = [];
      for (let n = 0; n < 40; n++) {
        const data = new Uint8Array([10, 300_000, 300_000, 10, 90_000, 10, 10][n % 7]);
        seqs.push(await fixture.post({ from: `local.p${n % 9}`, channel, data }));
        if (n % 13 === 0) await Promise.all(Array.from({ length: 50 }, () => post(noise)));
      }
      for (const limit of [1, 2, 17, 200]) expect(await newest(channel, limit)).toEqual(seqs.slice(-limit).reverse());
      expect(await newest(channel, 200, 3)).toEqual(seqs.slice(-3).reverse());
      for (const [low, high] of [
        [0, 39],
        [3, 4],
        [3, 5],
        [12, 27],
        [20, 20],
      ]) {
        const range = { channel, after: seqs[low], before: seqs[high] };
        const [forwards, backwards] = [await walk({ ...range, forwards: true }), await walk(range)];
        expect(forwards.map(({ seq }) => seq)).toEqual(seqs.slice(low + 1, high));
        expect(backwards.map(({ seq }) => seq)).toEqual(seqs.slice(low + 1, high).reverse());
      }
    });

    it('the first post since a time is that of the channel, by the time at which it was stored', async () => {
      const channel = freshChannel();
      await post(freshChannel());
      for (let n = 0; n < 5; n++) await post(channel);
      const all = await walk({ channel, forwards: true });
      for (const time of [0, ...all.flatMap(({ storedAt }) => [storedAt, storedAt + 1]), Date.UTC(2262, 0)]) {
        const seq = all.find(({ storedAt }) => storedAt >= time)?.seq;
        expect(await posts.firstSince({ channel, time })).toEqual({ kind: 'read', seq });
      }
    });
  });
}

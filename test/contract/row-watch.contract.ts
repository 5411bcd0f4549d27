import { beforeAll, describe, expect, it } from 'vitest';
import { type Member, memberKey, principalOf } from '../../src/domain/names.ts';
import { memberRowKey } from '../../src/domain/wire/subjects.ts';
import type { RowNews } from '../../src/services/ports.ts';
import { collectGarbage } from '../support/garbage.ts';
import { until } from '../support/until.ts';
import { type Fixture, freshChannel } from './fixture.ts';

class News implements RowNews {
  readonly heard: string[] = [];
  readonly lostBy: string[] = [];
  channel(key: string, row: { deliveryClass?: string | undefined } | undefined): void {
    this.heard.push(`channel ${key} ${row?.deliveryClass ?? 'none'}`);
  }
  member(channel: string, member: Member, row: { state: string } | undefined): void {
    this.heard.push(`member ${channel} ${memberKey(member)} ${row?.state ?? 'none'}`);
  }
  unreadable(channel: string, member: Member): void {
    this.heard.push(`unreadable ${channel} ${memberKey(member)}`);
  }
  acl(member: Member, acl: { kind: string }): void {
    this.heard.push(`acl ${memberKey(member)} ${acl.kind}`);
  }
  lost(why: string): void {
    this.lostBy.push(why);
  }
}

/** News of the rows that routing goes by. */
export function rowWatchContract(on: () => Fixture): void {
  describe('the row watch', () => {
    let fixture: Fixture;
    beforeAll(() => {
      fixture = on();
    });
    const follow = async (news: News) => {
      const { rowWatch } = await fixture.ports();
      const following = await rowWatch.follow(news);
      if (following.kind !== 'following') throw new Error(JSON.stringify(following));
      return following.watch;
    };
    const put = (key: string, row: unknown) => fixture.putRow({ bucket: 'channels', key, row });

    it('the watch on key-value rows reports every existing row, even if together they exceed the broker’s flow-control window', async () => {
      // A megabyte and a half, in rows that know a field of a later version.
      const channels = Array.from({ length: 192 }, freshChannel);
      const row = { deliveryClass: 'live', note: 'x'.repeat(8_192) };
      await Promise.all(channels.map((channel) => put(channel, row)));
      const news = new News();
      const watch = await follow(news);
      expect(news.lostBy).toEqual([]);
      expect(channels.filter((channel) => !news.heard.includes(`channel ${channel} live`))).toEqual([]);
      await Promise.all(channels.map((channel) => put(channel, undefined)));
      await watch.stop();
    });

    it('the watch on key-value rows reports all existing rows before it is ready, then every change and deletion', async () => {
      const ann = await fixture.member();
      const channel = freshChannel();
      await put(channel, { deliveryClass: 'live' });
      const key = memberRowKey(channel, ann);
      const row = {
        channel,
        owner: principalOf(ann),
        lifecycleUid: ann.uid,
        state: 'active',
        joinCursor: 0,
        generation: 1,
        writerIdentity: 't',
        updatedAt: 1,
      };
      await fixture.putRow({ bucket: 'members', key, row });
      const news = new News();
      const watch = await follow(news);
      expect(news.heard).toContain(`channel ${channel} live`);
      expect(news.heard).toContain(`member ${channel} ${memberKey(ann)} active`);
      expect(news.heard).toContain(`acl ${memberKey(ann)} grant`);
      await put(channel, undefined);
      await put('=defaults', { deliveryClass: 'durable' });
      await fixture.putRow({ bucket: 'members', key, row: { broken: true } });
      // A bucket keeps one value of a key: one that is replaced before it was sent is never told.
      await until(() => news.heard.includes(`unreadable ${channel} ${memberKey(ann)}`), 'the unreadable row');
      await fixture.putRow({ bucket: 'members', key, row: undefined });
      await fixture.putRow({ bucket: 'acl', key: memberKey(ann), row: { retired: true, retiredAt: 1, revision: 2 } });
      const wanted = [
        `channel ${channel} none`,
        'channel =defaults durable',
        `unreadable ${channel} ${memberKey(ann)}`,
        `member ${channel} ${memberKey(ann)} none`,
        `acl ${memberKey(ann)} retired`,
      ];
      await until(
        () => wanted.every((each) => news.heard.includes(each)),
        () => news.heard.slice(-8),
      );
      // Only the removal: a row that cannot be read says nothing of the membership.
      const ofMember = news.heard.filter((each) => each.startsWith(`member ${channel} `));
      expect(ofMember.map((each) => each.split(' ').at(-1))).toEqual(['active', 'none']);
      await watch.stop();
    });

    it('the watch on key-value rows reports all existing rows even while rows are written continuously', async () => {
      const channels = Array.from({ length: 200 }, () => freshChannel());
      await Promise.all(channels.map((channel) => put(channel, { deliveryClass: 'live' })));
      let writing = true;
      const writer = (async () => {
        for (let n = 0; writing; n++) await put(channels[n % 20] ?? '', { deliveryClass: 'durable', n });
      })();
      try {
        for (let round = 0; round < 5; round++) {
          const news = new News();
          const watch = await follow(news);
          const told = new Set(news.heard.map((line) => line.split(' ')[1]));
          expect(channels.filter((channel) => !told.has(channel))).toEqual([]);
          await watch.stop();
        }
      } finally {
        writing = false;
        await writer;
      }
    });

    it('waiting for the watch on key-value rows to catch up returns only after it has reported every ACL row written before', async () => {
      const news = new News();
      const watch = await follow(news);
      for (let i = 0; i < 20; i++) {
        const ann = await fixture.member();
        expect(await watch.caughtUp()).toEqual({ kind: 'told' });
        expect(news.heard).toContain(`acl ${memberKey(ann)} grant`);
      }
      await watch.stop();
      expect(await watch.caughtUp()).toMatchObject({ kind: 'silent' });
    });

    it('waiting repeatedly for the watch on key-value rows to catch up leaks no memory: each answer is garbage-collected', async () => {
      const watch = await follow(new News());
      const answers: WeakRef<object>[] = [];
      for (let i = 0; i < 20; i++) answers.push(new WeakRef(await watch.caughtUp()));
      const kept = () => answers.filter((each) => each.deref() !== undefined).length;
      await until(() => {
        collectGarbage();
        return kept() === 0;
      }, kept);
      await watch.stop();
    });

    it('a stopped watch on key-value rows reports nothing more', async () => {
      const news = new News();
      const watch = await follow(news);
      await watch.stop();
      const before = news.heard.length;
      const other = new News();
      const another = await follow(other);
      const channel = freshChannel();
      await put(channel, { deliveryClass: 'live' });
      await until(() => other.heard.includes(`channel ${channel} live`), 'the other watch');
      expect([news.heard.length, news.lostBy]).toEqual([before, []]);
      await another.stop();
    });

    it('the watch on key-value rows ignores a row whose key is malformed', async () => {
      await fixture.putRow({ bucket: 'members', key: 'not-a-member-key', row: { x: 1 } });
      await fixture.putRow({ bucket: 'acl', key: 'no-member', row: { x: 1 } });
      const news = new News();
      await (await follow(news)).stop();
      expect(news.heard.filter((line) => /not-a-member-key|no-member/.test(line))).toEqual([]);
    });
  });
}

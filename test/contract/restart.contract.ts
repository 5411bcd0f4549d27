import { beforeAll, describe, expect, it } from 'vitest';
import { memberKey } from '../../src/domain/names.ts';
import { encodeCopy } from '../../src/domain/wire/copy.ts';
import { until } from '../support/until.ts';
import { entryOf, type Fixture, freshChannel, json, message, type Ports } from './fixture.ts';

/** What holds when the broker was restarted, twice, under connections that come back by themselves. */
export function restartContract(on: () => Fixture): void {
  describe('a broker that was restarted', () => {
    let fixture: Fixture;
    let ports: Ports;
    beforeAll(async () => {
      fixture = on();
      ports = await fixture.ports();
    });
    const put = (channel: string) =>
      fixture.putRow({ bucket: 'channels', key: channel, row: { deliveryClass: 'live' } });
    const restartTwice = async () => {
      await fixture.restart();
      await fixture.restart();
      await until(
        async () => (await ports.posts.frontier()).kind === 'frontier',
        () => ports.posts.frontier(),
      );
      await until(() => put(freshChannel()), 'the other connections');
    };
    const post = async (channel: string) => {
      const data = json(message(fixture.space, { from: 'local.ann', channel }));
      return until(() => fixture.post({ from: 'local.ann', channel, data }), 'the poster');
    };
    const news = () => {
      const heard = new Set<string>();
      const lost: string[] = [];
      return { heard, lost, channel: (key: string) => void heard.add(key), member() {}, unreadable() {}, acl() {} };
    };

    it('a watch on key-value rows never stalls silently after a broker restart: it reports new rows or an error', async () => {
      const first = news();
      const following = await ports.rowWatch.follow({ ...first, lost: (why) => first.lost.push(why) });
      expect(following.kind).toBe('following');
      await restartTwice();
      const channel = freshChannel();
      await put(channel);
      await until(
        () => first.heard.has(channel) || first.lost.length > 0,
        () => [...first.lost],
        30_000,
      );
      const second = news();
      const again = await until(
        async () => {
          const next = await ports.rowWatch.follow({ ...second, lost: (why) => second.lost.push(why) });
          return next.kind === 'following' && next;
        },
        () => second.lost,
      );
      expect(second.heard.has(channel)).toBe(true);
      const later = freshChannel();
      await put(later);
      await until(
        () => second.heard.has(later),
        () => second.lost,
      );
      await again.watch.stop();
      if (following.kind === 'following') await following.watch.stop();
    });

    it('a post sent after a broker restart reaches the writer’s pull, or a new pull if the old one reported an error', async () => {
      const got: number[] = [];
      const lost: string[] = [];
      let pulling = ports.posts.pull({
        post: ({ seq }) => got.push(seq),
        room: () => 256,
        lost: (why) => lost.push(why),
      });
      await restartTwice();
      const seq = await post(freshChannel());
      await until(
        () => got.includes(seq) || lost.length > 0,
        () => lost,
        30_000,
      );
      if (!got.includes(seq)) {
        await pulling.stop();
        pulling = ports.posts.pull({
          post: (each) => got.push(each.seq),
          room: () => 256,
          lost: (why) => lost.push(why),
        });
        await until(
          () => got.includes(seq),
          () => ({ got, lost }),
          30_000,
        );
      }
      await pulling.stop();
    });

    it('the subscription to confirmations never stalls silently after a broker restart: it reports new ones or an error', async () => {
      const ann = await fixture.member();
      const heard: number[] = [];
      const lost: string[] = [];
      const hearing = ports.copies.hearSettled({
        bound() {},
        settled: ({ seq }) => heard.push(seq),
        lost: (why) => lost.push(why),
      });
      const data = encodeCopy(json(message(fixture.space, { from: 'local.x', channel: 'ops' })), {
        channel: 'ops',
        seq: 1,
        generation: 1,
      });
      await restartTwice();
      const stored = await ports.copies.storeAll({ member: ann, copies: [{ entrySeq: 1, channel: 'ops', data }] });
      if (stored.kind !== 'stored') throw new Error(JSON.stringify(stored));
      await until(async () => (await fixture.take(ann, 1)).length > 0, 'the copy');
      await fixture.confirm(ann, stored.lastSeq);
      await until(
        () => heard.includes(stored.lastSeq) || lost.length > 0,
        () => ({ heard, lost }),
      );
      await hearing.stop();
    });

    it('entries and the lanes’ saved positions survive a broker restart', async () => {
      const ann = await fixture.member();
      const entry = (id: string) =>
        entryOf(fixture.space, ann, { channel: 'ops', seq: 1, id: `${memberKey(ann)}/${id}` });
      const stored = await ports.entries.storeAll({ entries: [entry('held'), entry('removed')] });
      if (stored.kind !== 'stored') throw new Error(JSON.stringify(stored));
      await ports.entries.remove({ seqs: [stored.lastSeq] });
      await ports.rows.writeMark({ member: ann, mark: { handedTo: 5 } });
      await restartTwice();
      expect(await ports.rows.mark({ member: ann })).toMatchObject({ kind: 'read', mark: { handedTo: 5 } });
      expect(await ports.entries.storeAll({ entries: [entry('held')] })).toEqual({ kind: 'duplicate' });
      expect(await ports.entries.storeAll({ entries: [entry('removed')] })).toMatchObject({ kind: 'stored' });
      expect(await ports.entries.counts({ member: ann })).toMatchObject({ counts: new Map([[memberKey(ann), 2]]) });
    });
  });
}

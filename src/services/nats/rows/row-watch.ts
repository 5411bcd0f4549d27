/** The port `RowWatch`: reports changed channels, memberships and permissions to the writer's index. */

import { readMember } from '../../../domain/names.ts';
import { readJson, shaped } from '../../../domain/wire/message.ts';
import { aclIn, channelRowSchema, isMarker, membershipIn } from '../../../domain/wire/rows.ts';
import { buckets, readMemberRowKey } from '../../../domain/wire/subjects.ts';
import type { RowNews, RowWatch } from '../../ports.ts';
import type { GatedBroker } from '../connection/gated-broker.ts';
import type { SeenRow } from './bucket-watch.ts';
import { followBucket } from './followed-bucket.ts';

export function natsRowWatch({ broker, space }: { broker: GatedBroker; space: string }): RowWatch {
  const bucket = buckets(space);
  return {
    async follow(news) {
      const tells = tellsOf(news);
      let gone: string | undefined;
      let tellLost = (why: string) => {
        gone ??= why;
      };
      const follow = (name: string, row: (seen: SeenRow) => void) =>
        followBucket(broker, name, { row, lost: (why) => tellLost(why) });
      const acls = follow(bucket.acl, tells.acl);
      const all = [follow(bucket.channels, tells.channel), follow(bucket.members, tells.member), acls];
      const stop = async () => {
        for (const each of all) each.stop();
      };
      // A replica that is behind may lack rows that already existed, so wait until each watch has caught up.
      const told = await Promise.all(all.map((each) => each.caughtUp()));
      const why = told.find((each) => each.kind === 'silent')?.why ?? gone;
      if (why !== undefined) {
        await stop();
        return { kind: 'silent', why };
      }
      tellLost = (why) => {
        tellLost = () => {};
        void stop();
        news.lost(why);
      };
      return { kind: 'following', watch: { stop, caughtUp: acls.caughtUp } };
    },
  };
}

/** Reads the rows of each bucket and reports them. */
function tellsOf(news: RowNews) {
  return {
    channel: (seen: SeenRow) => {
      const row = isMarker(seen.header) ? undefined : shaped(channelRowSchema, readJson(seen.data));
      news.channel(seen.key, row, seen.revision);
    },
    member: (seen: SeenRow) => {
      const address = readMemberRowKey(seen.key);
      if (address === undefined) return;
      const read = membershipIn(seen);
      if (read.kind === 'unreadable') news.unreadable(address.channel, address.member);
      else news.member(address.channel, address.member, read.kind === 'row' ? read.row : undefined, seen.revision);
    },
    acl: (seen: SeenRow) => {
      const member = readMember(seen.key);
      if (member !== undefined) news.acl(member, aclIn(seen), seen.revision);
    },
  };
}

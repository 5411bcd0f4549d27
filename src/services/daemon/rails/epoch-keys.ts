/**
 * Translates between the sequences of INBOX, with which the handlers work, and the keys and positions that callers get
 * (`domain/wire/epoch.ts`). A key of another epoch names no post, and a page from a position of another epoch is the first.
 */
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { entrySeqOf, keyIn } from '../../../domain/wire/epoch.ts';
import type { EntryName } from '../../../domain/wire/ops/pending.ts';
import type { Handlers } from './rail-work.ts';

type Asked<Args> = { args: Args };
type Page = { after: number; items?: readonly object[] };

export function withEpochKeys(handlers: Handlers, epoch: number): Handlers {
  const keyed = <Item extends { key?: number }>(item: Item): Item =>
    item.key === undefined ? item : { ...item, key: keyIn(epoch, item.key) };
  const paged =
    <Request extends Asked<{ after?: number | undefined }>, Data extends Page>(
      read: (asked: Request) => Promise<Data>,
    ) =>
    async (asked: Request): Promise<Data> => {
      const after = entrySeqOf(epoch, asked.args.after ?? 0);
      const page = await read({ ...asked, args: { ...asked.args, after } });
      return { ...page, after: keyIn(epoch, page.after), ...(page.items && { items: page.items.map(keyed) }) };
    };
  const byKey =
    <Request extends Asked<{ key: number }>, Data>(work: (asked: Request) => Promise<Data>, ifOld: Data) =>
    async (asked: Request): Promise<Data> => {
      const key = entrySeqOf(epoch, asked.args.key);
      return key ? work({ ...asked, args: { ...asked.args, key } }) : ifOld;
    };

  const ofThisEpoch = (posts: readonly EntryName[]): EntryName[] =>
    posts.flatMap((post) => {
      const key = entrySeqOf(epoch, post.key);
      return key ? [{ ...post, key }] : [];
    });

  const { peekPending, peekAddressed, listParked, findJobs, skipPosts } = handlers;
  const { checkPosts, confirmPosts, unparkPost, silentChildren } = handlers;
  return {
    ...handlers,
    peekPending: paged(peekPending),
    peekAddressed: paged(peekAddressed),
    listParked: paged(listParked),
    findJobs: (asked) => (asked.args.pending ? paged(findJobs) : findJobs)(asked),
    unparkPost: byKey(unparkPost, { found: false }),
    silentChildren: byKey(silentChildren, { agents: [] }),

    skipPosts: async (asked) => {
      const { after } = asked.args;
      // Its `upTo` is as old as its position.
      if (after && entrySeqOf(epoch, after) === undefined) throw new Plane3Error('rail.other-epoch', {});
      return paged(skipPosts)(asked);
    },

    checkPosts: async (asked) => {
      const { posts } = asked.args;
      const { states } = await checkPosts({ ...asked, args: { posts: ofThisEpoch(posts) } });
      return { states: posts.map(({ key }) => (entrySeqOf(epoch, key) && states.shift()) || 'other-epoch') };
    },

    confirmPosts: async (asked) => {
      const posts = ofThisEpoch(asked.args.posts);
      // A worker would take the state `absent` to mean that its first attempt has confirmed the post.
      if (asked.args.unread && posts.length < asked.args.posts.length) throw new Plane3Error('rail.other-epoch', {});
      return confirmPosts({ ...asked, args: { ...asked.args, posts } });
    },
  };
}

/**
 * Translates between the sequences of INBOX, with which the handlers work, and the keys and positions that callers get
 * (`domain/wire/epoch.ts`). A key of another epoch names no post, and a page from a position of another epoch is the first.
 */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { entrySeqOf, keyIn } from '../../domain/wire/epoch.ts';
import type { EntryName } from '../../domain/wire/ops/pending.ts';
import type { AdminOp, ArgsOf, DataOf, DeliveryOp } from '../../domain/wire/rail.ts';

/** Calls `answer` with sequences in place of the keys in `args`, and puts keys into its result. */
export type EpochKeys<Args, Data> = (epoch: number, args: Args, answer: (args: Args) => Promise<Data>) => Promise<Data>;

type KeysOf<O extends DeliveryOp | AdminOp> = EpochKeys<ArgsOf<O>, DataOf<O>>;

/** For an operation that neither takes nor gives a sequence of INBOX. */
export const noKeys = <Args, Data>(_epoch: number, args: Args, answer: (args: Args) => Data): Data => answer(args);

/** For an operation that pages through INBOX. */
export async function pageKeys<
  Args extends { after?: number | undefined },
  Data extends { after: number; items?: readonly { key?: number | undefined }[] },
>(epoch: number, args: Args, answer: (args: Args) => Promise<Data>): Promise<Data> {
  const page = await answer({ ...args, after: entrySeqOf(epoch, args.after ?? 0) });
  const items = page.items?.map((item) => (item.key === undefined ? item : { ...item, key: keyIn(epoch, item.key) }));
  return { ...page, after: keyIn(epoch, page.after), ...(items && { items }) };
}

/** For an operation on the post with one `key`. */
export const oneKey =
  <Args extends { key: number }, Data>(ifOld: NoInfer<Data>): EpochKeys<Args, Data> =>
  async (epoch, args, answer) => {
    const key = entrySeqOf(epoch, args.key);
    return key ? answer({ ...args, key }) : ifOld;
  };

export const searchKeys: KeysOf<'findJobs'> = (epoch, args, answer) =>
  args.pending ? pageKeys(epoch, args, answer) : answer(args);

export const skipKeys: KeysOf<'skipPosts'> = async (epoch, args, answer) => {
  // Its `upTo` is as old as its position.
  if (args.after && entrySeqOf(epoch, args.after) === undefined) throw new Plane3Error('rail.other-epoch', {});
  return pageKeys(epoch, args, answer);
};

const ofEpoch = (epoch: number, posts: readonly EntryName[]): EntryName[] =>
  posts.flatMap((post) => {
    const key = entrySeqOf(epoch, post.key);
    return key ? [{ ...post, key }] : [];
  });

export const checkKeys: KeysOf<'checkPosts'> = async (epoch, { posts }, answer) => {
  const { states } = await answer({ posts: ofEpoch(epoch, posts) });
  return { states: posts.map(({ key }) => (entrySeqOf(epoch, key) && states.shift()) || 'other-epoch') };
};

export const confirmKeys: KeysOf<'confirmPosts'> = async (epoch, args, answer) => {
  const posts = ofEpoch(epoch, args.posts);
  // A worker would take the state `absent` to mean that its first attempt has confirmed the post.
  if (args.unread && posts.length < args.posts.length) throw new Plane3Error('rail.other-epoch', {});
  return answer({ ...args, posts });
};

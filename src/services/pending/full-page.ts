/** The store's pages are short until the line is known to be fast. What an answer lists must not depend on that. */
import { MIB } from '../../domain/sizes.ts';

type Range = { after: number; limit: number };
type Page = { readonly posts: readonly { readonly post: Uint8Array }[]; readonly upTo: number; readonly more: boolean };

/** Reads on until it has `limit` posts, or enough bytes to fill a reply. The other fields are those of the last read. */
export async function fullPage<P extends Page>(range: Range, read: (range: Range) => Promise<P>): Promise<P> {
  let page = await read(range);
  const bytes = (): number => page.posts.reduce((sum, { post }) => sum + post.length, 0);
  while (page.more && page.posts.length < range.limit && bytes() < MIB) {
    const next = await read({ after: page.upTo, limit: range.limit - page.posts.length });
    page = { ...next, posts: [...page.posts, ...next.posts] };
    if (next.posts.length === 0) break;
  }
  return page;
}

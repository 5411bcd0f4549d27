/** The MCP server's memory of the posts that it has shown. */
import { expect, it } from 'vitest';
import { RECENT_MAX } from '../../../src/connectors/mcp/keeper.ts';
import { ShownPosts } from '../../../src/connectors/mcp/shown-posts.ts';

const epoch = { value: 0 };
const pageOf = (seq: number, more = {}) => ({
  id: `id${seq}`,
  seq,
  channel: 'to.ann',
  from: 'local.bob',
  at: `at${seq}`,
  direct: true,
  ...more,
});
const itemOf = (seq: number) => ({ receipt: `receipt${seq}`, page: pageOf(seq), epoch });

it('the history displaces no post of inbox, and nothing displaces a held one', async () => {
  const [held, confirmed] = [itemOf(1), itemOf(2)];
  const shown = new ShownPosts(() => [held]);
  const many = Array.from({ length: RECENT_MAX }, (_, at) => 10 + at);
  const known = () => [1, 2, 3].filter((seq) => shown.sentAt(`at${seq}`));
  shown.noteTaken([held, confirmed]);
  shown.note({ posts: [pageOf(3)] }, epoch);
  shown.note({ posts: many.map((seq) => pageOf(seq)) }, epoch);
  expect(known()).toEqual([1, 2]);
  shown.noteTaken(many.map(itemOf));
  expect(known()).toEqual([1]);
  expect(await shown.directPost({ epoch }, 'id1')).toEqual({ to: 'local.bob', name: 'id1' });
});

it('a number names the one shown post that has it, if that is direct and of this epoch; an id comes first', async () => {
  const shown = new ShownPosts(() => []);
  shown.noteTaken([1, 2, 3].map(itemOf));
  const posts = [pageOf(2, { channel: 'hosted.ann' }), pageOf(4, { direct: false }), pageOf(5, { id: '#3' })];
  shown.note({ posts }, epoch);
  const find = (name: string, value = 0) =>
    shown.directPost({ epoch: { value } }, name).then(
      (post) => post.name,
      (error) => error.code,
    );
  expect(await Promise.all([find('#1'), find('#1', 7), find('#2'), find('#3'), find('#4'), find('#6')])).toEqual([
    'receipt1',
    'mcp.which-number',
    'mcp.which-number',
    '#3',
    'mcp.which-channel',
    'mcp.destination',
  ]);
});

/** The checks for parts of the store that are older than the rest, without a broker. */
import { expect, it } from 'vitest';
import { endBeforeNewPosts } from '../../../src/launcher/rebuild/chat-cursors.ts';
import { olderParts } from '../../../src/launcher/rebuild/older-parts.ts';
import { Position } from '../../../src/services/reader/members/position.ts';

const DLV = 'the end of stream DLV_main';
const WRITER = 'consumer fanout on CHAT_main';
const ENDS = { post: 3, postAt: 30, entry: 7 };
const RESET = { delivered: { consumer_seq: 0, stream_seq: 0 } };

/** By default a whole store. `times` are those of the posts 1, 2, …; the floor's row is stored at `rowAt`. */
function storeWith({
  times = [10, 20, 30],
  row = { floor: 3, ends: ENDS, newestAt: 30 },
  rowAt = 50,
  delivered = { consumer_seq: 3, stream_seq: 3 },
  ends = {},
  memberships = [],
  isOnCluster = false,
}) {
  const posts = times.map((storedAt, nth) => ({ seq: nth + 1, storedAt }));
  return {
    space: 'main',
    isOnCluster,
    state: async () => ({ last_seq: 5 }),
    postAfter: async (seq) => posts[seq],
    memberships: async () => memberships,
    acls: async () => [],
    channels: async () => [],
    read: async (_, read) => [read('=fanout', { data: Buffer.from(JSON.stringify(row)), storedAt: rowAt })],
    rows: { floor: async () => ({ kind: 'read', row }) },
    daemon: { api: async () => ({ kind: 'reply', value: { delivered } }) },
    posts: {
      ends: async () => ({ kind: 'read', ends: { ...ENDS, post: posts.length, postAt: times.at(-1), ...ends } }),
      consumerInfo: async () => ({ kind: 'info', position: delivered.stream_seq }),
      walk: ({ after, before }) => [posts.filter(({ seq }) => seq > after && seq < before).reverse()],
    },
  };
}

it.each([
  ['a whole store', {}, []],
  ['a mark beyond DLV', { mark: { copy: 6 } }, [DLV]],
  ['a mark that names no copy', { mark: { copy: undefined } }, []],
  ['a DLV that is lost anyway', { mark: { copy: 6 }, lost: ['stream DLV_main'] }, []],
  ['a reset writer', RESET, [WRITER]],
  ['a reset writer and later posts', { ...RESET, times: [10, 20, 30, 60] }, [WRITER]],
  ['a writer that lags', { delivered: { consumer_seq: 1, stream_seq: 1 } }, []],
  ['a writer that was recreated at its floor', { delivered: { consumer_seq: 0, stream_seq: 3 } }, []],
  ['a reset writer without a history', { ...RESET, times: [], ends: ENDS }, []],
  ['a reset writer and the row of an earlier release', { ...RESET, row: { floor: 3 } }, []],
  ['a reset writer and an older INBOX', { ...RESET, ends: { entry: 6 } }, []],
  ['a reset writer and a mark beyond INBOX', { ...RESET, mark: { handedTo: 8 } }, []],
  ['a reset writer and a damaged INBOX', { ...RESET, lost: ['stream INBOX_main'] }, []],
  ['a reset writer and a rebuilt INBOX', { ...RESET, ends: { epoch: '1.3' } }, []],
  ['a reset writer and another last post', { ...RESET, times: [10, 20, 25] }, []],
  ['a reset writer and another post at its floor', { ...RESET, times: [10, 20, 60, 70] }, []],
  ['a cluster', { ...RESET, mark: { copy: 6 }, isOnCluster: true }, []],
])('the older parts of %s', async (_, { mark, lost = [], ...state }, parts) => {
  const marks = [{ mark: { handedTo: 4, copy: 5, ...mark } }];
  expect(await olderParts(storeWith(state), { marks }, lost)).toEqual(parts);
});

const LAGGING = { row: { floor: 1, newestAt: 10 }, rowAt: 15 };

it.each([
  ['two posts are newer than the floor', {}, 2],
  ['no post is newer than the floor', { rowAt: 80 }, 4],
  ['the floor lags', LAGGING, 4],
  [
    'the floor lags, and two posts are newer than a join',
    { ...LAGGING, memberships: [{ row: { joinCursor: 9 }, storedAt: 50 }] },
    2,
  ],
  ['the writer has got one of the two', { delivered: { stream_seq: 3 } }, 3],
  ['the writer has seen a later post', { row: { floor: 9, newestAt: 70 } }, 4],
  ['their time is still to come', { times: [10, 20, 160, 170] }, 4],
  ['an earlier release has stored the floor', { row: { floor: 9 } }, 4],
  ['it is on a cluster', { isOnCluster: true }, 4],
])('where the old posts of a shortened CHAT end if %s', async (_, state, end) => {
  const store = storeWith({ ...RESET, times: [10, 20, 60, 70], row: { floor: 9, newestAt: 40 }, ...state });
  expect(await endBeforeNewPosts(store, 4, 100)).toBe(end);
});

it('a mark names its last copy, also after a batch without copies', () => {
  const position = new Position();
  position.pass({ entries: [{ seq: 1 }], release: [], withheld: [] }, 12);
  position.pass({ entries: [{ seq: 2 }], release: [], withheld: [] });
  expect(position.mark).toMatchObject({ handedTo: 2, copy: 12 });
});

/** The checks for parts of the store that are older than the rest, without a broker. */
import { expect, it } from 'vitest';
import { endBeforeNewPosts } from '../../../src/launcher/rebuild/chat-cursors.ts';
import { olderParts } from '../../../src/launcher/rebuild/older-parts.ts';
import { Position } from '../../../src/services/reader/members/position.ts';
import { FloorProof } from '../../../src/services/writer/floor-proof.ts';

const DLV = 'the end of stream DLV_main';
const WRITER = 'consumer fanout on CHAT_main';
const ENDS = { post: 3, postAt: 30, entry: 7 };
const RESET = { delivered: { consumer_seq: 0, stream_seq: 0 } };

/** By default a whole store. `times` are those of the posts 1, 2, …; the floor's row is stored at `rowAt`. */
function storeWith({
  times = [10, 20, 30],
  row = { floor: 3, ends: ENDS, newest: { after: 0, at: 30 } },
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
    copies: { held: async () => ({ kind: 'read', copies: [{ entrySeq: 3 }] }) },
    entries: { page: async ({ after }) => ({ kind: 'read', entries: [{ seq: Math.max(3, after + 1) }] }) },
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
  ['a mark beyond DLV whose entries all have a copy', { mark: { copy: 6, handedTo: 3 } }, []],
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
  expect(await olderParts(storeWith(state), marks, lost)).toEqual(parts);
});

const LAGGING = { row: { floor: 1, newest: { after: 0, at: 10 } }, rowAt: 15 };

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
  ['the writer has seen a later post', { row: { floor: 9, newest: { after: 0, at: 70 } } }, 4],
  ['the writer does not know the times up to the third', { row: { floor: 9, newest: { after: 3, at: 40 } } }, 3],
  ['an earlier release has stored the floor', { row: { floor: 9 } }, 4],
  ['it is on a cluster', { isOnCluster: true }, 4],
])('where the old posts of a shortened CHAT end if %s', async (_, state, end) => {
  const store = storeWith({
    ...RESET,
    times: [10, 20, 60, 70],
    row: { floor: 9, newest: { after: 0, at: 40 } },
    ...state,
  });
  expect(await endBeforeNewPosts(store, 4)).toBe(end);
});

it('a mark names its last copy, also after a batch without copies', () => {
  const position = new Position();
  position.pass({ entries: [{ seq: 1 }], release: [], withheld: [] }, 12);
  position.pass({ entries: [{ seq: 2 }], release: [], withheld: [] });
  expect(position.mark).toMatchObject({ handedTo: 2, copy: 12 });
});

it.each([
  ['continues with its row', { floor: 5, newest: { after: 2, at: 90 } }, { after: 2, at: 90 }],
  ['begins anew if its row lags', { floor: 4, newest: { after: 2, at: 90 } }, { after: 5, at: 70 }],
  ['begins anew after an earlier release', { floor: 5 }, { after: 5, at: 70 }],
])('the writer’s latest time survives a step back, and %s', async (_, row, newest) => {
  const proof = new FloorProof();
  proof.resume(row, 5);
  proof.noteFannedOut([{ storedAt: 70 }, { storedAt: 20 }]);
  expect(await proof.toSave(storeWith({}).posts, 7)).toEqual({ ends: ENDS, newest });
});

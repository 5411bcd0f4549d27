/** The checks for parts of the store that are older than the rest, without a broker. */
import { expect, it } from 'vitest';
import { endBeforeNewPosts } from '../../../src/launcher/rebuild/chat-cursors.ts';
import { checkCopies, olderParts } from '../../../src/launcher/rebuild/older-parts.ts';
import { CopyWindow } from '../../../src/services/reader/members/copy-window.ts';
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
  mark = {},
  copiedPost = 1,
  isOnCluster = false,
}) {
  const posts = times.map((storedAt, nth) => ({ seq: nth + 1, storedAt }));
  return {
    space: 'main',
    isOnCluster,
    state: async () => ({ last_seq: 5 }),
    postAfter: async (seq) => posts[seq],
    memberships: async () => memberships,
    copies: { held: async () => ({ kind: 'read', copies: [{ entrySeq: 3, postSeq: copiedPost }] }) },
    entries: {
      page: async ({ after }) => ({
        kind: 'read',
        entries: [{ seq: Math.max(3, after + 1), storedAt: after, entry: { seq: 1, channel: 'ops' } }],
      }),
    },
    acls: async () => [],
    channels: async () => [],
    read: async (_, read) => [read('=fanout', { data: Buffer.from(JSON.stringify(row)), storedAt: rowAt })],
    rows: { floor: async () => ({ kind: 'read', row }), mark: async () => ({ kind: 'read', mark, storedAt: 6 }) },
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
  ['a mark beyond DLV whose unconfirmed entries all have a copy', { mark: { copy: 6, unconfirmed: [[3, 3]] } }, []],
  [
    'a mark beyond DLV whose entry has only the copy of another post',
    { mark: { copy: 6, handedTo: 3 }, copiedPost: 2 },
    [DLV],
  ],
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
  expect(await olderParts(storeWith({ ...state, ...marks[0] }), marks, lost)).toEqual(parts);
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

it.each([
  [
    'its first lost copy',
    {
      unconfirmed: [
        [3, 3],
        [6, 7],
      ],
    },
    { hasLost: true, handedTo: 5 },
  ],
  ['any entry without a copy, if it has no ranges', {}, { hasLost: true, handedTo: 3 }],
  ['a withheld entry', { unconfirmed: [], withheld: [['ops', 5]] }, { hasLost: false, handedTo: 4 }],
  ['an entry that is newer than itself', { handedTo: 9, unconfirmed: [] }, { hasLost: false, handedTo: 7 }],
  ['nothing else', { unconfirmed: [[3, 3]] }, { hasLost: false, handedTo: 7 }],
])('a mark beyond DLV goes back before %s', async (_, mark, result) => {
  expect(await checkCopies(storeWith({ mark: { handedTo: 7, ...mark } }), {})).toEqual(result);
});

/** The ranges after copies of these entries were added, and some were confirmed. */
function rangesOf(entrySeqs, isConfirmed) {
  const window = new CopyWindow();
  for (const entrySeq of entrySeqs) window.add({ seq: entrySeq, entrySeq, channel: 'ops', bytes: 1 });
  for (const seq of entrySeqs.filter(isConfirmed)) window.remove(seq);
  return window.entryRanges;
}

it('the ranges of a window leave out confirmed copies, and cover one that is out of order', () => {
  expect(rangesOf([10, 20, 30, 40, 50, 5], (seq) => seq === 30)).toEqual([
    [10, 20],
    [40, 50],
    [5, 5],
  ]);
});

it('too many ranges are merged at the oldest end', () => {
  const ranges = rangesOf([...Array(256).keys()], (seq) => seq % 2 === 1);
  expect(ranges).toHaveLength(64);
  expect(ranges.slice(0, 2)).toEqual([
    [0, 128],
    [130, 130],
  ]);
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

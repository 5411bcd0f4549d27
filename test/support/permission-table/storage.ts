import { api, byLeader, direct, kv, kvStream, type Part } from './words.ts';

const POSTS = ['CHAT_main', 'INBOX_main', 'DLV_main'];

export const storage: Part = {
  publish: [
    [
      'reading the info of streams and of the writer’s consumer',
      () => [
        ...[...POSTS, kvStream('members'), kvStream('channels')].map((stream) => api(`STREAM.INFO.${stream}`)),
        api('CONSUMER.INFO.CHAT_main.fanout'),
      ],
    ],
    ['reading posts, entries and copies', () => POSTS.flatMap((stream) => [...direct(stream), byLeader(stream)])],
    ['reading the classes of channels', () => [...direct(kvStream('channels')), byLeader(kvStream('channels'))]],
    ['reading memberships', () => [...direct(kvStream('members')), byLeader(kvStream('members'))]],
    ['changing the limits of the stream CHAT', () => [api('STREAM.UPDATE.CHAT_main')]],
    [
      'removing messages from CHAT and INBOX',
      () => [api('STREAM.PURGE.CHAT_main'), api('STREAM.MSG.DELETE.CHAT_main'), api('STREAM.MSG.DELETE.INBOX_main')],
    ],
  ],
  subscribe: [],
  neverPublish: [
    [
      'changing or purging INBOX, DLV or another space’s stream',
      () =>
        ['INBOX_main', 'DLV_main', 'CHAT_other'].flatMap((of) => [
          api(`STREAM.UPDATE.${of}`),
          api(`STREAM.PURGE.${of}`),
        ]),
    ],
    [
      'publishing posts and writing rows',
      () => ['cotal.main.chat.local.storage.team', kv('members', 'a.b'), byLeader(kvStream('auth'))],
    ],
  ],
  neverSubscribe: [['any subject of the mesh', () => ['cotal.main.>', '>']]],
};

import { api, byLeader, kv, kvStream, type Part } from './words.ts';

const ROWS = ['channels', 'members', 'acl', 'auth'];
const KEYED = ['EPT_main', ...ROWS.map(kvStream)];
const whole = (stream: string) => [
  ...['INFO', 'SNAPSHOT', 'RESTORE', 'UPDATE', 'DELETE'].map((verb) => api(`STREAM.${verb}.${stream}`)),
  `$JS.SNAPSHOT.ACK.${stream}.id.100.1`,
  `$JS.SNAPSHOT.RESTORE.${stream}.id`,
];

export const backup: Part = {
  publish: [
    ['saving and loading streams', () => ['CHAT_main', 'INBOX_main', 'EPT_REQ_main', ...KEYED].flatMap(whole)],
    [
      "raising the store's format version",
      () => ['INFO', 'UPDATE'].map((verb) => api(`STREAM.${verb}.${kvStream('delivery')}`)),
    ],
    ['reading what changed during a backup', () => KEYED.map(byLeader)],
    [
      'restoring what changed during a backup',
      () => [...ROWS.map((bucket) => kv(bucket, 'a.b')), 'cotal.main.ept.flow.i1.3.pause.armed'],
    ],
    ['storing parked and retried posts again', () => ['cotal.main.dinbox.=parked.local/bob/u1.1/team']],
  ],
  subscribe: [],
  neverPublish: [
    ['managing other streams', () => ['DLV_main', 'CHAT_other', kvStream('manager')].flatMap(whole)],
    ['publishing posts and writing leases', () => ['cotal.main.chat.local.backup.team', kv('delivery', 'lease.0')]],
  ],
  neverSubscribe: [['any subject of the mesh', () => ['cotal.main.>', '>']]],
};

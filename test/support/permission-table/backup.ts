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
    [
      'taking and restoring snapshots of streams',
      () => ['CHAT_main', 'INBOX_main', 'EPT_REQ_main', ...KEYED].flatMap(whole),
    ],
    [
      "raising the store's format version",
      () => ['INFO', 'UPDATE'].map((verb) => api(`STREAM.${verb}.${kvStream('delivery')}`)),
    ],
    [
      'updating the presence bucket',
      () => ['INFO', 'UPDATE'].map((verb) => api(`STREAM.${verb}.${kvStream('presence')}`)),
    ],
    ['reading the rows and timers that changed during a backup', () => KEYED.map(byLeader)],
    [
      'writing back the rows and timers that changed during a backup',
      () => [...ROWS.map((bucket) => kv(bucket, 'a.b')), 'cotal.main.ept.flow.i1.3.pause.armed'],
    ],
    ['writing parked posts back to INBOX', () => ['cotal.main.dinbox.=parked.local/bob/u1.1/team']],
    ['moving the writer to its stored floor', () => [api('CONSUMER.RESET.CHAT_main.fanout')]],
  ],
  subscribe: [],
  neverPublish: [
    [
      'backing up, changing or deleting DLV, the manager’s bucket or another space’s stream',
      () => ['DLV_main', 'CHAT_other', kvStream('manager')].flatMap(whole),
    ],
    ['publishing posts and writing leases', () => ['cotal.main.chat.local.backup.team', kv('delivery', 'lease.0')]],
  ],
  neverSubscribe: [['any subject of the mesh', () => ['cotal.main.>', '>']]],
};

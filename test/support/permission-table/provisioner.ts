import { api, BUCKETS, direct, everyStream, kv, kvStream, type Part, watching } from './words.ts';

export const provisioner: Part = {
  publish: [
    [
      'creating and inspecting streams and buckets',
      () => everyStream.flatMap((name) => [api(`STREAM.CREATE.${name}`), api(`STREAM.INFO.${name}`)]),
    ],
    [
      'creating the daemon’s consumers of posts and of timer requests',
      () => [
        api('CONSUMER.CREATE.CHAT_main.fanout'),
        api('CONSUMER.INFO.CHAT_main.fanout'),
        api('CONSUMER.CREATE.EPT_REQ_main.timerw_main'),
        api('CONSUMER.INFO.EPT_REQ_main.timerw_main'),
      ],
    ],
    [
      'reading, writing and watching channel rows',
      () => [
        kv('channels', 'team.general'),
        kv('channels', '=defaults'),
        ...direct(kvStream('channels')),
        ...watching('channels'),
      ],
    ],
  ],
  subscribe: [],
  neverPublish: [
    [
      'changing, deleting or emptying a stream',
      () =>
        everyStream.flatMap((name) => [
          api(`STREAM.UPDATE.${name}`),
          api(`STREAM.DELETE.${name}`),
          api(`STREAM.PURGE.${name}`),
        ]),
    ],
    [
      'reading stored messages',
      () => [
        ...direct('CHAT_main'),
        ...direct('INBOX_main'),
        api('STREAM.MSG.GET.CHAT_main'),
        api('CONSUMER.MSG.NEXT.CHAT_main.fanout'),
        api('CONSUMER.DELETE.CHAT_main.fanout'),
      ],
    ],
    [
      'writing to any bucket but that of channels',
      () => BUCKETS.filter((bucket) => bucket !== 'channels').map((bucket) => kv(bucket, 'a.b.c')),
    ],
    [
      'publishing posts, entries, copies and rail requests',
      () => [
        'cotal.main.chat.local.provisioner.team',
        'cotal.main.dinbox.a.b.c.team',
        'cotal.main.dlv.a.b.c.team',
        'cotal.main.ctl.delivery-admin.local.provisioner',
      ],
    ],
  ],
  neverSubscribe: [['any subject of the mesh', () => ['cotal.main.>', '$JS.EVENT.>', '>']]],
};

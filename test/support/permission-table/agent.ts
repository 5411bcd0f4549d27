import { api, BUCKETS, direct, kv, kvStream, other, own, type Part } from './words.ts';

export const agent: Part = {
  publish: [
    ['posting to a granted channel', () => ['cotal.main.chat.local.alice.team.general']],
    ['sending requests on its own rail', () => ['cotal.main.ctl.delivery.local.alice']],
    ['writing its own presence row', () => [kv('presence', 'local.alice')]],
    [
      'pulling from its own consumer, and acknowledging',
      (facts) => [
        api(`CONSUMER.INFO.DLV_main.${own(facts)}`),
        api(`CONSUMER.MSG.NEXT.DLV_main.${own(facts)}`),
        `$JS.ACK.DLV_main.${own(facts)}.1.1.1.1.0`,
        `$JS.ACK._.hash.DLV_main.${own(facts)}.1.1.1.1.0`,
      ],
    ],
    [
      'reading the lease row by direct get',
      () => [api(`DIRECT.GET.${kvStream('delivery')}.${kv('delivery', 'lease.0')}`)],
    ],
    [
      'reading channel rows by direct get',
      () => [
        api(`DIRECT.GET.${kvStream('channels')}.${kv('channels', 'team.general')}`),
        api(`DIRECT.GET.${kvStream('channels')}.${kv('channels', '=defaults')}`),
      ],
    ],
  ],
  subscribe: [
    [
      'channels that its read grants cover',
      () => [
        'cotal.main.chat.*.*.*.general',
        'cotal.main.chat.*.*.team.general',
        'cotal.main.chat.*.*.news.>',
        'cotal.main.chat.local.bob.news.a.b',
      ],
    ],
    ['replies to its own requests', () => ['cotal.main.ctl.delivery.local.alice.reply.>']],
  ],
  neverPublish: [
    ['reading the stream info of CHAT', () => [api('STREAM.INFO.CHAT_main')]],
    [
      'posting to a channel that was not granted, or under another agent’s name',
      () => [
        'cotal.main.chat.local.alice.team.other',
        'cotal.main.chat.local.alice.team',
        'cotal.main.chat.local.bob.team.general',
      ],
    ],
    [
      "using another agent's rail, the admin rail or the liveness subject",
      () => [
        'cotal.main.ctl.delivery.local.bob',
        'cotal.main.ctl.delivery-admin.local.alice',
        'cotal.main.live.delivery.local.alice',
      ],
    ],
    [
      'replying on a rail',
      () => ['cotal.main.ctl.delivery.local.alice.reply.x', 'cotal.main.ctl.delivery.local.bob.reply.x'],
    ],
    [
      'publishing entries and copies',
      (facts) => ['cotal.main.dinbox.local.alice.u.team', `cotal.main.dlv.local.alice.${facts.alice.uid}.team`],
    ],
    [
      'making a consumer on INBOX, DLV or CHAT',
      () =>
        ['INBOX_main', 'DLV_main', 'CHAT_main'].flatMap((name) => [
          api(`CONSUMER.CREATE.${name}.mine`),
          api(`CONSUMER.CREATE.${name}.mine.cotal.main.chat.any.any.team.general`),
          api(`CONSUMER.CREATE.${name}`),
          api(`CONSUMER.DURABLE.CREATE.${name}.mine`),
        ]),
    ],
    [
      'recreating or deleting its own consumer',
      (facts) => [api(`CONSUMER.CREATE.DLV_main.${own(facts)}`), api(`CONSUMER.DELETE.DLV_main.${own(facts)}`)],
    ],
    [
      "using another agent's consumer",
      (facts) => [
        api(`CONSUMER.INFO.DLV_main.${other(facts)}`),
        api(`CONSUMER.MSG.NEXT.DLV_main.${other(facts)}`),
        `$JS.ACK.DLV_main.${other(facts)}.1.1.1.1.0`,
        `$JS.ACK.DLV_main.${other(facts)}.DLV_main.${own(facts)}.1.1.0`,
        `$JS.ACK._.hash.DLV_main.${other(facts)}.1.1.1.1.0`,
      ],
    ],
    [
      'acknowledging with further tokens, in which a reply subject could hide',
      (facts) => [`$JS.ACK._.hash.DLV_main.${own(facts)}.1.1.1.1.0.more`],
    ],
    [
      'reading INBOX, DLV or CHAT',
      () =>
        ['INBOX_main', 'DLV_main', 'CHAT_main'].flatMap((name) => [
          ...direct(name),
          api(`STREAM.MSG.GET.${name}`),
          api(`STREAM.PURGE.${name}`),
          api(`STREAM.MSG.DELETE.${name}`),
        ]),
    ],
    ['reading the stream info of INBOX and DLV', () => [api('STREAM.INFO.INBOX_main'), api('STREAM.INFO.DLV_main')]],
    [
      'writing any key-value row but its own presence row',
      () => [
        ...BUCKETS.filter((bucket) => bucket !== 'presence').map((bucket) => kv(bucket, 'local.alice')),
        kv('presence', 'local.bob'),
        kv('delivery', 'lease.0'),
      ],
    ],
    [
      'reading ACL rows, membership rows or a whole bucket by direct get',
      () => [
        ...direct(kvStream('acl')),
        ...direct(kvStream('members')),
        api(`DIRECT.GET.${kvStream('channels')}`),
        api(`DIRECT.GET.${kvStream('delivery')}`),
      ],
    ],
    [
      'publishing to timer subjects',
      () => ['cotal.main.ept.e.i.1.t.schedule', 'cotal.main.ept.e.i.1.t.armed', 'cotal.main.ept.e.i.1.t.fire'],
    ],
  ],
  neverSubscribe: [
    [
      'channels that its read grants do not cover',
      () => ['cotal.main.chat.>', 'cotal.main.chat.*.*.>', 'cotal.main.chat.*.*.team.a.b', 'cotal.main.chat.*.*.news'],
    ],
    [
      'the daemon’s rail, or to its replies to other agents',
      () => ['cotal.main.ctl.delivery.*.*', 'cotal.main.ctl.delivery.local.bob.reply.>'],
    ],
    [
      'entries and copies, its own included',
      () => ['cotal.main.dinbox.>', 'cotal.main.dlv.local.alice.>', 'cotal.main.dlv.>'],
    ],
    ['broker events, rows, and the reply inboxes of others', () => ['$JS.EVENT.>', '$KV.>', '_INBOX.>', '>']],
  ],
};

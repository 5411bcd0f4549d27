import { api, kv, kvStream, type Part } from './words.ts';

const elsewhere: Part['neverPublish'] = [
  [
    'writing rows of any bucket',
    () => ['auth', 'acl', 'members', 'lanes', 'manager', 'delivery'].map((bucket) => kv(bucket, 'a.b.c')),
  ],
  [
    'sending requests to the daemon',
    () => ['delivery', 'delivery-admin'].map((rail) => `cotal.main.ctl.${rail}.local.operator`),
  ],
  ['publishing posts', () => ['cotal.main.chat.local.operator.team']],
];

export const serve: Part = {
  publish: [["replying on the manager's rail", () => ['cotal.main.ctl.manager.local.operator.reply.x']]],
  subscribe: [['the rail of the manager', () => ['cotal.main.ctl.manager.*.*']]],
  neverPublish: [['sending requests to the manager', () => ['cotal.main.ctl.manager.local.operator']], ...elsewhere],
  neverSubscribe: [
    ['posts, or to the daemon’s admin rail', () => ['cotal.main.chat.>', 'cotal.main.ctl.delivery-admin.*.*', '>']],
  ],
};

export const operator: Part = {
  publish: [
    ['sending requests to the manager', () => ['cotal.main.ctl.manager.local.operator']],
    ['asking whether a manager runs', () => [api(`DIRECT.GET.${kvStream('manager')}.${kv('manager', 'lease.0')}`)]],
  ],
  subscribe: [['replies to its own requests', () => ['cotal.main.ctl.manager.local.operator.reply.>']]],
  neverPublish: [
    [
      'calling the manager under another name, or replying on its rail',
      () => ['cotal.main.ctl.manager.local.other', 'cotal.main.ctl.manager.local.operator.reply.x'],
    ],
    ...elsewhere,
  ],
  neverSubscribe: [
    ["the manager's rail", () => ['cotal.main.ctl.manager.*.*', 'cotal.main.ctl.manager.local.other.reply.>', '>']],
  ],
};

export const session: Part = {
  publish: [['asking whether the daemon serves', () => ['cotal.main.live.delivery.local.session_a']]],
  subscribe: [['the answer to its liveness request', () => ['cotal.main.live.delivery.local.session_a.reply.>']]],
  neverPublish: [['sending requests to the manager', () => ['cotal.main.ctl.manager.local.session_a']], ...elsewhere],
  neverSubscribe: [['anything but its own replies', () => ['cotal.main.chat.>', 'cotal.main.ctl.manager.*.*', '>']]],
};

import { api, BUCKETS, byLeader, direct, kv, type Part } from './words.ts';

export const scheduler: Part = {
  publish: [
    ['publishing a request to schedule a timer', () => ['cotal.main.ept.flow.i1.3.pause.schedule']],
    ['reading which timers are scheduled and which have fired', () => [...direct('EPT_main'), byLeader('EPT_main')]],
    ['reading the timer requests that wait', () => [...direct('EPT_REQ_main'), byLeader('EPT_REQ_main')]],
    ['reading how many timer requests wait', () => [api('STREAM.INFO.EPT_REQ_main'), api('STREAM.INFO.EPT_main')]],
  ],
  subscribe: [],
  neverPublish: [
    [
      'publishing a scheduled or fired timer itself, bypassing the daemon',
      () => ['cotal.main.ept.flow.i1.3.pause.armed', 'cotal.main.ept.flow.i1.3.pause.fire'],
    ],
    [
      'pulling timer requests',
      () => [
        api('CONSUMER.CREATE.EPT_REQ_main.timerw_main'),
        api('CONSUMER.MSG.NEXT.EPT_REQ_main.timerw_main'),
        api('STREAM.PURGE.EPT_main'),
        api('STREAM.MSG.DELETE.EPT_main'),
      ],
    ],
    [
      'reading posts, entries and copies',
      () => [...direct('CHAT_main'), ...direct('INBOX_main'), ...direct('DLV_main')],
    ],
    ['writing rows of buckets', () => BUCKETS.map((bucket) => kv(bucket, 'a.b.c'))],
    [
      'publishing posts and rail requests',
      () => ['cotal.main.chat.local.scheduler.team', 'cotal.main.ctl.delivery.local.scheduler'],
    ],
  ],
  neverSubscribe: [['any subject of the mesh', () => ['cotal.main.>', '$JS.EVENT.>', '>']]],
};

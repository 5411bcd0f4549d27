import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  type ChannelRow,
  channelRowSchema,
  type DeliveryClass,
  effectiveClass,
} from '../../../src/domain/wire/rows.ts';
import { classAt, endingAt, KEPT_CHANGES, withClass } from '../../../src/domain/writer/classes.ts';

const step = fc.oneof(
  fc.constant({ kind: 'post' } as const),
  fc.record({ kind: fc.constantFrom('own', 'defaults'), to: fc.constantFrom('durable', 'live') }),
  fc.record({ kind: fc.constant('lose'), posts: fc.nat(3) }),
);

it('a post stays durable or live as its channel was when it was posted, even if CHAT loses its newest posts', async () => {
  const keepsClasses = fc.property(fc.array(step, { size: 'medium' }), (steps) => {
    const rows: Record<'own' | 'defaults', ChannelRow> = { own: {}, defaults: {} };
    const posts: DeliveryClass[] = [];
    for (const each of steps) {
      if (each.kind === 'post') posts.push(effectiveClass(rows.own, rows.defaults));
      else if (each.kind === 'lose') {
        posts.length = Math.max(0, posts.length - each.posts);
        for (const name of ['own', 'defaults'] as const) rows[name] = endingAt(rows[name], posts.length);
      } else rows[each.kind] = withClass(rows[each.kind], each.to, posts.length);
    }
    expect(posts.map((_, at) => classAt(rows.own, rows.defaults, at + 1))).toEqual(posts);
  });
  await fc.assert(keepsClasses, { seed: 1, numRuns: 300 });
});

it.each([0, 1])(
  'after very many switches of a channel between durable and live, posts older than the remembered switches count as durable (%i)',
  (first) => {
    const classOf = (at: number): DeliveryClass => ((at + first) % 2 ? 'durable' : 'live');
    const posts = Array.from({ length: 10 * KEPT_CHANGES }, (_, at) => classOf(at));
    const row = posts.reduce<ChannelRow>((before, to, end) => withClass(before, to, end), { description: 'kept' });
    const classes = posts.map((_, at) => classAt(row, { deliveryClass: 'live' }, at + 1));
    expect(row).toMatchObject({ description: 'kept', earlier: { length: KEPT_CHANGES + 1 } });
    expect(classes.slice(-KEPT_CHANGES - 1)).toEqual(posts.slice(-KEPT_CHANGES - 1));
    expect(new Set(classes.slice(0, -KEPT_CHANGES - 1))).toEqual(new Set(['durable']));
  },
);

it.each([
  ['setting the class that the channel has', (row: ChannelRow, n: number) => withClass(row, 'durable', 2 + n)],
  [
    'a switch without a post since the last one',
    (row: ChannelRow, n: number) => withClass(row, n % 2 ? 'durable' : 'live', 1),
  ],
])('%s uses up none of the remembered switches', (_, change) => {
  let row = withClass({ deliveryClass: 'live' }, 'durable', 1);
  for (let n = 0; n < 2 * KEPT_CHANGES; n++) row = change(row, n);
  expect(classAt(row, undefined, 1)).toBe('live');
});

it('a switched channel has a row that can be read again', () => {
  expect(channelRowSchema.parse(withClass({}, 'live', 3))).toEqual({ deliveryClass: 'live', earlier: [{ upTo: 3 }] });
});

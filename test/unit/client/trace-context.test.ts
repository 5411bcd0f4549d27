/** Which trace contexts are passed on. They come from senders and from variables, and may hold anything. */
import { expect, it } from 'vitest';
import { readTrace, traceOf } from '../../../src/domain/client/trace.ts';

const [TRACE, SPAN] = ['0af7651916cd43dd8448eb211c80319c', 'b7ad6b7169203331'];
const traceparent = `00-${TRACE}-${SPAN}-01`;

it.each([traceparent, ` ${traceparent}\n`, `01-${TRACE}-${SPAN}-01-later`])('the traceparent %j is read', (given) => {
  expect(readTrace(given, 'a=1, b@c=x y,')).toEqual({ traceparent, tracestate: 'a=1, b@c=x y,' });
});

it.each([
  '',
  `ff-${TRACE}-${SPAN}-01`,
  `${traceparent}-later`,
  `${traceparent}0`,
  `00-${'0'.repeat(32)}-${SPAN}-01`,
  `00-${TRACE}-${'0'.repeat(16)}-01`,
  traceparent.toUpperCase(),
  [[traceparent]],
  7,
])('the traceparent %j is ignored', (given) => {
  expect(readTrace(given, 'a=1')).toBeUndefined();
});

it.each(['', 'a', 'a=\0', 'a=1\nb=2', 'A=1', 'a=é', `a=${'x'.repeat(511)}`, 7])(
  'the tracestate %j is left out',
  (given) => {
    expect(readTrace(traceparent, given)).toEqual({ traceparent });
  },
);

it('of the field of a post, only the two values are read', () => {
  expect(traceOf({ trace: { traceparent, baggage: 'user=ann' } })).toEqual({ traceparent });
  for (const trace of [undefined, null, traceparent, []]) expect(traceOf({ trace })).toBeUndefined();
});

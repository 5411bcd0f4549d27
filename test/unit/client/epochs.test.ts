/** How a client tells whether a sequence that it keeps is from before a restore. */
import { expect, it } from 'vitest';
import { Epochs } from '../../../src/client/epochs.ts';

function client() {
  const connection = { info: { server_id: 'first', client_id: 1 } };
  const epochs = new Epochs(() => connection);
  const standingOf = (epoch) => ({ isPast: epochs.isPast(epoch), mayBePast: epochs.mayBePast(epoch) });
  return { connection, epochs, standingOf };
}
const CURRENT = { isPast: false, mayBePast: false };
const PAST = { isPast: true, mayBePast: true };
const RECONNECTS = [
  ['the same server', { server_id: 'first', client_id: 2 }],
  ['another server', { server_id: 'second', client_id: 1 }],
];

it('what was learnt before a daemon has answered is of the epoch that the first answer names', () => {
  const { epochs, standingOf } = client();
  const learnt = epochs.now;
  expect(standingOf(learnt)).toEqual(CURRENT);
  epochs.heard(7);
  expect([learnt.value, standingOf(learnt)]).toEqual([7, CURRENT]);
});

it('a rebuild under an open connection makes past what was learnt before it, also in the first epoch', () => {
  const { epochs, standingOf } = client();
  epochs.heard(0);
  const before = epochs.now;
  epochs.heard(7);
  expect([before.value, standingOf(before), standingOf(epochs.now)]).toEqual([0, PAST, CURRENT]);
});

it.each(RECONNECTS)('after a reconnect to %s, only an answer with another epoch proves a restore', (_, info) => {
  const { connection, epochs, standingOf } = client();
  epochs.heard(7);
  const before = epochs.now;
  connection.info = info;
  expect([epochs.now.value, standingOf(before)]).toEqual([undefined, CURRENT]);
  epochs.heard(7);
  expect(standingOf(before)).toEqual(CURRENT);
  epochs.heard(8);
  expect(standingOf(before)).toEqual(PAST);
});

it.each(RECONNECTS)('an answer after a reconnect to %s does not date what was learnt before', (_, info) => {
  const { connection, epochs, standingOf } = client();
  const undated = epochs.now;
  connection.info = info;
  epochs.heard(8);
  expect([undated.value, standingOf(undated)]).toEqual([undefined, { isPast: false, mayBePast: true }]);
});

it('a client that is disconnected keeps the epoch of its last connection', () => {
  const { connection, epochs } = client();
  epochs.heard(7);
  connection.info = undefined;
  expect(epochs.now.value).toBe(7);
});

it.each([
  [7, 7, false],
  [7, 8, true],
  [undefined, 0, false],
  [undefined, 8, true],
])('an unnamed epoch between the answers %s and %s seems past: %s', (before, after, seemsPast) => {
  const { connection, epochs } = client();
  const reconnect = () => {
    connection.info.client_id++;
    return epochs.now;
  };
  if (before !== undefined) epochs.heard(before);
  reconnect();
  const unnamed = reconnect();
  reconnect();
  epochs.heard(after);
  expect(epochs.seemsPast(unnamed)).toBe(seemsPast);
});

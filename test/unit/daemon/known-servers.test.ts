import { describe, expect, it } from 'vitest';
import { KnownServers, silenceOf } from '../../../src/domain/daemon/known-servers.ts';

const heard = (id: string, of: { name?: string; host?: string } = {}) => ({
  id,
  name: of.name ?? id,
  host: of.host ?? '10.0.0.1',
});
const urls = (count: number) => Array.from({ length: count }, (_, n) => `10.0.0.${n + 1}:4222`);
const here = { address: '10.0.0.1:4222', serverId: 'A' };

describe('missing servers', () => {
  it.each(
    [
      ['one server answers and no others are known', undefined, [], [heard('A')], undefined],
      ['the only server answers and advertises no address', [], [], [heard('A')], undefined],
      ['as many servers answer as the cluster advertises addresses', urls(2), [], [heard('A'), heard('B')], undefined],
      ['more servers answer than the cluster advertises addresses', urls(1), [], [heard('A'), heard('B')], undefined],
      [
        'the only server answers and its address is advertised twice',
        [...urls(1), ...urls(1)],
        [],
        [heard('A')],
        undefined,
      ],
      [
        'fewer servers answer than the cluster advertises addresses',
        urls(3),
        [],
        [heard('A'), heard('B')],
        'only 2 of 3 servers answered',
      ],
      [
        'one server answers for three addresses and listens on all interfaces',
        urls(3),
        [],
        [heard('A', { host: '0.0.0.0' })],
        undefined,
      ],
      [
        'one server answers for three addresses and does not say where it listens',
        urls(3),
        [],
        [{ ...heard('A'), host: undefined }],
        undefined,
      ],
      ['a known server does not answer', undefined, ['B', 'C'], [heard('A'), heard('B')], 'server C did not answer'],
      [
        'a known server does not answer, and another listens on all interfaces',
        urls(3),
        ['C'],
        [heard('A', { host: '::' })],
        'server C did not answer',
      ],
      [
        'the only silent server is no longer advertised by the cluster',
        urls(2),
        ['C'],
        [heard('A'), heard('B')],
        undefined,
      ],
      ['a known server answers under a new id', undefined, ['C'], [heard('C2', { name: 'C' })], undefined],
    ].map((row) => [row[4] === undefined ? 'complete' : 'incomplete', ...row]),
  )('a scan of the broker’s client connections is %s when %s', (_is, _when, told, before, answered, why) => {
    const expected = before.map((id) => ({ id, name: id }));
    expect(silenceOf({ urls: told, expected, heard: answered })).toBe(why);
  });
});

describe('the servers known from earlier scans', () => {
  const ids = (known: KnownServers, at = here) => known.expect(at).map(({ id }) => id);

  it('a scan of the broker’s client connections expects an answer from a server for a minute after its last one', () => {
    let nowMs = 0;
    const known = new KnownServers(() => nowMs);
    expect(ids(known)).toEqual([]);
    known.keep([heard('A'), heard('C')]);
    nowMs = 50_000;
    known.keep([heard('A')]);
    nowMs = 60_000;
    expect(ids(known)).toEqual(['A', 'C']);
    nowMs = 60_001;
    expect(ids(known)).toEqual(['A']);
  });

  it('a scan of the broker’s client connections stops expecting a server’s old id when it returns with a new one', () => {
    const known = new KnownServers(() => 0);
    known.keep([heard('A', { name: 'one' }), heard('C', { name: 'three' })]);
    known.keep([heard('C2', { name: 'three' })]);
    expect(ids(known)).toEqual(['A', 'C2']);
  });

  it('a scan of the broker’s client connections no longer waits for an unnamed server once a new one answers at its address', () => {
    const known = new KnownServers(() => 0);
    expect(ids(known)).toEqual([]);
    known.keep([heard('A'), heard('C')]);
    expect(ids(known, { ...here, serverId: 'A2' })).toEqual(['C']);
    known.keep([heard('A2', { name: 'one' })]);
    expect(ids(known, { ...here, serverId: 'B' })).toEqual(['C', 'A2']);
  });
});

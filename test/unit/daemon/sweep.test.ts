import { describe, expect, it } from 'vitest';
import {
  AccountScan,
  evictionResults,
  livenessIn,
  mergeScans,
  type ScanResult,
} from '../../../src/domain/daemon/sweep.ts';

const NOBODY = { urls: undefined, expected: [] };
const numbers = { pageSize: 4, overlap: 1, mostPages: 3 };
const encode = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');
/** A user JWT as far as anybody reads it. */
const jwtOf = (name: string) => `x.${encode({ sub: 'U', iss: 'A', name, iat: 1, nats: { type: 'user' } })}.y`;
const connection = (cid: number, name = `local.c${cid}`) => ({ cid, authorized_user: `U${cid}`, jwt: jwtOf(name) });
const answer = (id: string, cids: readonly number[], of: { offset?: number; total?: number } = {}) => ({
  server: { id },
  data: { offset: of.offset ?? 0, total: of.total ?? cids.length, connections: cids.map((cid) => connection(cid)) },
});
const scanned = (...pages: readonly (readonly unknown[])[]): ScanResult => {
  const scan = AccountScan.ofPrincipals(numbers, NOBODY);
  for (const page of pages) {
    for (const each of page) scan.take(each);
    if (!scan.turn()) break;
  }
  return scan.result();
};
const why = (result: ScanResult) => (result.kind === 'incomplete' ? result.why : 'complete');

describe('a connection scan', () => {
  it('a scan of the broker’s client connections is complete when every server has returned every page', () => {
    const result = scanned(
      [answer('s1', [1, 2, 3, 4], { total: 5 }), answer('s2', [1])],
      [answer('s1', [4, 5], { offset: 3, total: 5 })],
    );
    expect(why(result)).toBe('complete');
    expect(result.connections.map(({ server, cid }) => `${server}/${cid}`)).toEqual([
      's1/1',
      's1/2',
      's1/3',
      's1/4',
      's2/1',
      's1/5',
    ]);
  });

  it('a scan of the broker’s client connections starts each further page at the last connection of the page before', () => {
    const scan = AccountScan.ofPrincipals(numbers, NOBODY);
    expect(scan.question()).toEqual({ auth: true, subscriptions: false, offset: 0, limit: 4 });
    scan.take(answer('s1', [1, 2, 3, 4], { total: 9 }));
    expect(scan.turn()).toBe(true);
    expect(scan.question()).toMatchObject({ offset: 3, limit: 4 });
  });

  it.each([
    ['nobody answers', [[]], 'no server answered'],
    [
      'a server does not send its second page',
      [[answer('s1', [1, 2, 3, 4], { total: 5 })], []],
      'server s1 still owes a page',
    ],
    [
      'one of two servers does not send its second page',
      [
        [answer('s1', [1, 2, 3, 4], { total: 5 }), answer('s2', [1, 2, 3, 4], { total: 5 })],
        [answer('s1', [4, 5], { offset: 3, total: 5 })],
      ],
      'server s2 still owes a page',
    ],
    [
      'a server misses the first page and answers the second',
      [
        [answer('s1', [1, 2, 3, 4], { total: 5 })],
        [answer('s2', [4, 5], { offset: 3, total: 5 }), answer('s1', [4, 5], { offset: 3, total: 5 })],
      ],
      'server s2 answered too late',
    ],
    ['an answer cannot be read', [[{ server: { id: 's1' } }]], 'an answer of the broker cannot be read'],
    ['an answer names no server', [[{ ...answer('s1', []), server: {} }]], 'an answer of the broker cannot be read'],
    ['an answer is no JSON', [[undefined]], 'an answer of the broker cannot be read'],
    ['a page is cut short', [[answer('s1', [], { total: 3 })]], 'server s1 left a page empty'],
    ['the wrong page arrives', [[answer('s1', [4], { offset: 3, total: 4 })]], 'server s1 answered for another page'],
    [
      'connections end between two pages',
      [[answer('s1', [1, 2, 3, 4], { total: 9 })], [answer('s1', [6, 7, 8, 9], { offset: 3, total: 7 })]],
      'connections came and went on server s1 between two pages',
    ],
    [
      'so many connections end between two pages that others are skipped',
      [[answer('s1', [1, 2, 3, 4], { total: 6 })], [answer('s1', [6], { offset: 3, total: 4 })]],
      'connections came and went on server s1 between two pages',
    ],
    [
      'so many connections end between two pages that the next is empty',
      [[answer('s1', [1, 2, 3, 4], { total: 5 })], [answer('s1', [], { offset: 3, total: 3 })]],
      'connections came and went on server s1 between two pages',
    ],
    [
      'there are too many pages',
      [
        [answer('s1', [1, 2, 3, 4], { total: 99 })],
        [answer('s1', [4, 5, 6, 7], { offset: 3, total: 99 })],
        [answer('s1', [7, 8, 9, 10], { offset: 6, total: 99 })],
      ],
      'more than 3 pages of connections',
    ],
    [
      'a listed connection names no user',
      [[{ server: { id: 's1' }, data: { offset: 0, total: 1, connections: [{ cid: 7 }] } }]],
      'connection 7 of server s1 does not say whose it is',
    ],
    ...[{ jwt: undefined }, { jwt: 'unreadable' }, { authorized_user: undefined }].map((lack) => [
      `a listed connection has only a part of its credential (${Object.entries(lack)})`,
      [[{ server: { id: 's1' }, data: { offset: 0, total: 1, connections: [{ ...connection(7), ...lack }] } }]],
      'connection 7 of server s1 does not say whose it is',
    ]),
  ])('a scan of the broker’s client connections is incomplete, with its reason, when %s', (_, pages, reason) => {
    expect(why(scanned(...pages))).toBe(reason);
  });

  it('a scan of the broker’s client connections is complete and empty when nobody is connected', () => {
    expect(scanned([answer('s1', [])])).toEqual({ kind: 'complete', connections: [] });
    const unlisted = { server: { id: 's1' }, data: { offset: 0, total: 0, connections: null } };
    expect(scanned([unlisted])).toEqual({ kind: 'complete', connections: [] });
  });

  it('a scan ignores a second answer for a page, and the empty pages of a server that has listed everything', () => {
    const first = answer('s1', [1, 2, 3, 4], { total: 5 });
    const result = scanned(
      [first, answer('s1', [9]), answer('s2', [1])],
      [answer('s2', [], { offset: 3, total: 1 }), answer('s1', [4, 5], { offset: 3, total: 5 })],
    );
    expect([why(result), result.connections.map(({ cid }) => cid)]).toEqual(['complete', [1, 2, 3, 4, 1, 5]]);
  });

  it('a scan is incomplete while a known server is silent, and knows a restarted one by its name', () => {
    const from = (server: object, awaited: object) => {
      const scan = AccountScan.ofPrincipals(numbers, { ...NOBODY, ...awaited });
      scan.take({ ...answer('', [1]), server });
      scan.turn();
      return why(scan.result());
    };
    const expected = [{ id: 'old', name: 'east' }];
    expect(from({ id: 'new', name: 'west' }, { expected })).toBe('server old did not answer');
    expect(from({ id: 'new', name: 'east' }, { expected })).toBe('complete');
    expect(from({ id: 's1', host: '127.0.0.1' }, { urls: ['a', 'b'] })).toBe('only 1 of 2 servers answered');
  });

  it('a scan waits out its first page for unknown servers, and a later one only for those that owe it', () => {
    const scan = AccountScan.ofPrincipals(numbers, NOBODY);
    for (const id of ['s1', 's2']) scan.take(answer(id, [1, 2, 3, 4], { total: 5 }));
    scan.take(answer('s3', [1]));
    expect(scan.isSettled).toBe(false);
    scan.turn();
    scan.take(answer('s1', [4, 5], { offset: 3, total: 5 }));
    expect(scan.isSettled).toBe(false);
    scan.take(answer('s2', [4, 5], { offset: 3, total: 5 }));
    expect(scan.isSettled).toBe(true);
  });

  it('a scan that has failed waits for nothing, and asks for no further page', () => {
    const scan = AccountScan.ofPrincipals(numbers, NOBODY);
    scan.take(answer('s1', [1, 2, 3, 4], { total: 5 }));
    scan.fail('the connection was lost');
    expect([scan.isSettled, scan.turn()]).toEqual([true, false]);
  });
});

describe('what the daemon concludes from a connection scan', () => {
  const complete = scanned([answer('s1', [1, 2])]);
  const incomplete = scanned([answer('s1', [1, 2, 3, 4], { total: 9 })], []);

  it('an agent counts as connected if any scan of the broker saw it, and as gone only after a complete scan', () => {
    expect(livenessIn(complete, 'local.c1')).toEqual({ liveness: 'live' });
    expect(livenessIn(complete, 'local.c9')).toEqual({ liveness: 'gone' });
    expect(livenessIn(incomplete, 'local.c1')).toEqual({ liveness: 'live' });
    expect(livenessIn(incomplete, 'local.c9')).toEqual({ liveness: 'unknown', note: 'server s1 still owes a page' });
  });

  it('the scans of two accounts show the connections of both, and prove nobody gone unless both are complete', () => {
    const both = mergeScans([complete, scanned([answer('s2', [7])])]);
    const told = ['local.c1', 'local.c7', 'local.c9'].map((principal) => livenessIn(both, principal).liveness);
    expect(told).toEqual(['live', 'live', 'gone']);
    for (const scans of [
      [complete, incomplete],
      [incomplete, complete],
    ])
      expect(livenessIn(mergeScans(scans), 'local.c9').liveness).toBe('unknown');
  });

  it('an eviction reports a principal as verified gone only if a complete scan finds none of its connections', () => {
    const last = complete;
    const results = evictionResults(['local.c9', 'local.c2'], {
      last,
      kicked: ['local.c9', 'local.c9'],
      note: 'it came back',
    });
    expect(results).toEqual([
      { principal: 'local.c9', kicked: 2, remaining: 0, verifiedGone: true, scanComplete: true },
      { principal: 'local.c2', kicked: 0, remaining: 1, verifiedGone: false, scanComplete: true, note: 'it came back' },
    ]);
    expect(evictionResults(['local.c9'], { last: incomplete, kicked: [] })).toEqual([
      {
        principal: 'local.c9',
        kicked: 0,
        remaining: 0,
        verifiedGone: false,
        scanComplete: false,
        note: 'server s1 still owes a page',
      },
    ]);
  });
});

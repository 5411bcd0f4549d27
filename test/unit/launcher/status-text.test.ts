import { expect, it } from 'vitest';
import { agentsText, problemsText, statusText } from '../../../src/cli/mesh/status-text.ts';
import { fact, listFact } from '../../../src/launcher/doctor/fact.ts';
import { hopsFact } from '../../../src/launcher/doctor/hops-fact.ts';
import { listeningFact } from '../../../src/launcher/doctor/listening-fact.ts';

const MIB = 2 ** 20;
const healthy = [
  fact('broker.answers', true, {}, 'answers'),
  fact('delivery.process', true, { pid: 1 }, 'running (pid 1)'),
  fact('delivery.lease', true, {}, 'held'),
  fact('delivery.responder', true, 'bound', 'bound'),
  fact('delivery.rail', true, '', 'ctl.delivery-admin answers'),
  fact('delivery.owed', true, {}, '7 pending'),
  fact('delivery.parked', true, [], 'no posts are parked'),
  { ...fact('delivery.discarded', true, null, 'none'), members: [] },
  fact('store.writes', true, {}, 'all accept writes'),
  fact('store.space', true, { usedBytes: MIB, capacityBytes: 9 * MIB }, 'figures'),
  fact('credential.evictor', true, {}, 'valid'),
];
const status = (...changed) =>
  statusText({ paint: (_, text) => text }, [...new Map([...healthy, ...changed].map((f) => [f.name, f])).values()])
    .replace(/ {2,}/g, ' | ')
    .split('\n');

it('the status of a healthy mesh has four lines', () => {
  expect(status()).toEqual([
    '✓ delivery | delivering',
    '✓ behind | nobody',
    '✓ parked | no posts are parked',
    '✓ room | 8 MiB left, 1 MiB stored',
  ]);
});

it('status names the members that need a look, then those with the most pending posts, and counts the others', () => {
  const members = [0, 1, 900, 2, 30, 3].map((pending) => ({
    member: `local.m${pending}.${'a'.repeat(26)}`,
    pending,
    oldestAgeMs: pending * 10_000,
  }));
  members[1].parked = 1;
  const lines = status({ ...fact('delivery.discarded', true, null, ''), members });
  expect([lines[1], ...lines.slice(5)]).toEqual([
    '✓ behind | 5 agents, by 936 posts',
    '✗ m1 | 1 parked | cotal parked m1',
    ' | m900 | 900 pending',
    ' | m30 | 30 pending',
    ' | m3 | 3 pending',
    ' | and 1 more: cotal pending',
  ]);
});

it('without a daemon, status has the count of the store and every failing check, and counts the unknown ones', () => {
  expect(
    status(
      fact('delivery.process', false, {}, 'not running'),
      fact('delivery.responder', false, null, 'no answer'),
      fact('delivery.discarded', null, null, 'unknown: no answer'),
      fact('store.space', false, { usedBytes: 2, capacityBytes: 1 }, 'the store is full'),
    ),
  ).toEqual([
    '✗ delivery | not delivering: no daemon is ready',
    '✓ behind | 7 pending',
    '✓ parked | no posts are parked',
    '✗ room | the store is full',
    '✗ delivery.process | not running',
    '✗ delivery.responder | no answer',
    '1 check could not be made. "cotal doctor" says what to do.',
  ]);
});

it.each([
  [fact('cluster.nodes', true, {}, '3 of 3 answer'), '✓ nodes | 3 of 3 answer'],
  [fact('broker.answers', true, {}, 'answers\n! this version loses posts'), '! this version loses posts'],
  [fact('broker.answers', false, null, 'no answer'), '✗ delivery | not delivering: the broker does not answer'],
  [fact('delivery.lease', null, null, 'unknown: too old'), '? delivery | unknown'],
  [fact('store.space', null, null, 'unknown: no answer'), '? store.space | unknown: no answer'],
  [fact('store.writes', false, {}, 'stopped'), '✗ delivery | disrupted: the broker cannot write'],
  [fact('delivery.process', true, { standby: true }, ''), '✓ delivery | delivering, through another daemon'],
])('status does not hide $name: $words', (changed, line) => {
  expect(status(changed)).toContain(line);
});

it('on a terminal, doctor prints the checks that fail, warn or are unknown, and counts the others', () => {
  const lines = (facts) => problemsText({ paint: (_, text) => text }, facts).split('\n');
  expect(lines(healthy)).toEqual([expect.stringContaining(`✓ ${healthy.length} checks passed`)]);
  const problems = [
    fact('a', false, null, 'broken'),
    fact('b', null, null, 'unknown'),
    fact('c', true, null, 'x\n! y'),
  ];
  expect(lines([...healthy, ...problems])).toEqual([
    '✗ a  broken',
    '? b  unknown',
    '✓ c  x',
    '! y',
    expect.stringContaining(`✓ ${healthy.length} other checks passed`),
  ]);
});

const row = (name, more) => ({
  member: `local.${name}.${'a'.repeat(26)}`,
  pending: 900,
  oldestAgeMs: 600_000,
  ...more,
});
const withMembers = (...members) => ({ ...fact('delivery.discarded', true, null, ''), members });

it('status gives the age of a worker’s oldest job, however many agents are away with more', () => {
  const away = ['a', 'b', 'c'].map((name) => row(name, { readers: 0 }));
  const slow = row('slow', { pending: 9, readers: 1, running: 1, runs: [{ seq: 7, ms: 2_000 }] });
  expect(status(withMembers(...away, slow))).toContain(
    ' | slow | running #7 for 2 s; 8 queued; the oldest is 10 min old',
  );
});

it('status names each agent once, and keeps what the checks say of it', () => {
  const bob = row('bob', { parked: 2, blocked: true, handedOff: 256, listening: true, unwakeable: true });
  const agents = [
    { agent: 'local.bob', unwakeable: true },
    { agent: 'local.eve', limitedMs: 9_000 },
    { agent: 'local.ida' },
  ];
  const text = status(
    withMembers(bob),
    listFact(
      'delivery.parked',
      false,
      [{ member: 'local.bob' }, { member: 'local.kim' }],
      'parked posts',
      ' 2 of local.bob, 1 of local.kim',
    ),
    listFact('delivery.blocked', false, [bob.member], 'blocked', ` ${bob.member}`),
    listeningFact({ agents, count: 3 }),
    hopsFact([{ agent: 'local.bob', posts: 1 }]),
  ).join('\n');
  const counts = ['bob', 'eve', 'ida', 'kim'].map(
    (name) => text.split('\n').filter((line) => line.includes(name)).length,
  );
  expect(counts).toEqual([1, 1, 1, 1]);
  expect(text).toContain('parked posts: local.kim, 1 agent below');
  expect(text).toMatch(/✗ bob .*2 parked.*\n.*cannot be woken\n.*! it has 1 post that wakes nobody/);
});

it.each([
  ['delivery.shortfall', 'it has caught up', { shortfall: { count: 4 } }],
  ['delivery.parked', 'an older daemon does not say', {}],
  ['delivery.stalled', 'an older daemon does not say', {}],
  ['delivery.paused', 'an older daemon does not say', {}],
])('%s still names an agent whose own line lacks the trouble, because %s', (check, _, more) => {
  const bob = row('bob', { readers: 0, ...more });
  const lines = status(withMembers(bob), fact(check, false, [{ member: bob.member }], 'trouble: 4 of local.bob'));
  expect(lines).toContainEqual(expect.stringContaining('trouble: 4 of local.bob'));
});

it.each([{ stall: { seq: 7, ms: 61_000 } }, { givenUp: 2 }])(
  'for %j, status advises doctor, and doctor not itself',
  (more) => {
    const members = withMembers(row('bob', more));
    expect(status(members).at(-1)).toMatch(/ bob .* cotal doctor$/);
    const text = agentsText({ paint: (_, text) => text }, [members], { root: 'ws' });
    expect(text).toContain(' bob ');
    expect(text).not.toContain('cotal');
  },
);

it('status lists a crash loop and a dead worker before a long run and a job that is put off', () => {
  const run = (more) => ({ readers: 1, running: 1, runs: [{ seq: 7, ms: 600_000, ...more }] });
  const members = withMembers(
    row('long', run({})),
    row('waits', run({ nextRunMs: 9_000 })),
    row('dead', { pending: 1, readers: 0, abandoned: true }),
    row('crashes', { pending: 1, suspects: { seqs: [7], vanished: 3 } }),
  );
  expect(
    status(members)
      .join('\n')
      .match(/(?<=^! )\w+/gm),
  ).toEqual(['crashes', 'dead', 'long', 'waits']);
});

it('the first line of status is unknown while the store answers nothing, although the daemon answers', () => {
  const [space, layout] = ['store.space', 'store.layout'].map((name) => fact(name, null, null, 'unknown: timeout'));
  const lines = status(space, layout);
  expect(lines[0]).toBe('? delivery | unknown: the store does not answer');
  expect(lines.join('')).not.toContain('✗');
  expect(status(space, fact('store.layout', true, [], 'up to date'))[0]).toBe('✓ delivery | delivering');
  const standby = [fact('mode', true, 'standby', ''), fact('delivery.owed', null, null, 'unknown: timeout')];
  expect(status(...standby)[0]).toBe('? delivery | unknown: the store does not answer');
});

import { expect, it } from 'vitest';
import { readNumbers } from '../../../src/domain/config.ts';
import { Plane3Error } from '../../../src/domain/errors/catalogue.ts';
import { adviceFor } from '../../../src/launcher/doctor/advice.ts';
import { fact } from '../../../src/launcher/doctor/fact.ts';
import { stalledFact } from '../../../src/launcher/doctor/stalled-fact.ts';

const place = { root: '/mesh', space: 'main', numbers: readNumbers({}), way: { kind: 'background' } };
const advice = (...names: string[]) =>
  adviceFor(
    names.map((name) => fact(name, false, null, '')),
    place,
  );
const DELIVERY = ['delivery.process', 'delivery.lease', 'delivery.rail', 'credential.delivery'];

it('cotal doctor advises only a start when a stopped broker or daemon makes several checks fail', () => {
  expect(advice('broker.process', 'broker.answers', 'manager.process', ...DELIVERY)).toEqual([
    'start the mesh with "cotal up --detach --standby"',
  ]);
  expect(advice(...DELIVERY)).toEqual([
    expect.stringContaining('start the delivery daemon with "cotal up --detach --standby"'),
  ]);
});

it.each(['delivery', 'manager'])('cotal doctor advises no second start of a %s process that is starting', (what) => {
  const facts = [fact(`${what}.process`, false, { record: 'stale', starting: [71] }, '')];
  expect(adviceFor(facts, place)).toEqual([expect.stringMatching(/is starting \(pid 71\).*check again/)]);
  const crashed = [
    fact('up.process', true, { pid: process.pid }, ''),
    fact(`${what}.process`, false, { record: 'stale' }, ''),
  ];
  expect(adviceFor(crashed, { ...place, way: { kind: 'foreground', pid: 71 } })).toEqual([
    expect.stringMatching(/^if the mesh in the foreground.*starts it again/),
  ]);
});

it('cotal doctor points to the manager’s log, once, when several checks of the manager fail', () => {
  expect(advice('manager.lease', 'manager.rail')).toEqual([
    expect.stringContaining('/mesh/.cotal/manager.6d61696e.log'),
  ]);
  expect(advice('credential.delivery', 'credential.observer')).toHaveLength(1);
});

it('cotal doctor advises restarting the mesh when a stream has stopped accepting writes', () => {
  expect(advice('store.writes')).toEqual([expect.stringContaining('restart the mesh')]);
  expect(adviceFor([fact('store.writes', null, null, '')], place)).toEqual([expect.stringContaining('check again')]);
});

it('cotal doctor does not blame the disk for a stream that ran out of file descriptors', () => {
  const [line] = adviceFor([fact('store.writes', false, null, 'stopped: CHAT (too many open files)')], place);
  expect(line).toMatch(/^raise the hard limit of open files/);
});

it('beside the "cotal up" of a container, doctor advises neither a second one nor "cotal down"', () => {
  const container = { ...place, way: { kind: 'container', pid: 71 } };
  const names = `broker.answers certificate.server timers.firing space.accounts store.history store.writes store.layout
    agents.connections delivery.process manager.process delivery.shortfall delivery.discarded`;
  for (const name of names.split(/\s+/)) {
    const [line] = adviceFor([fact('up.process', true, { pid: 71 }, ''), fact(name, false, null, '')], container);
    expect(line).toMatch(/docker restart|the container's command/);
    expect(line).not.toMatch(/cotal (up|down)/);
  }
});

it('checks that could not be made get one common line, and never the advice for their failure', () => {
  const names = ['delivery.discarded', 'delivery.shortfall', 'store.space', 'store.layout', 'broker.clock'];
  const facts = names.map((name) => fact(name, null, null, 'unknown: timeout'));
  expect(adviceFor(facts, place)).toEqual([expect.stringMatching(/^the checks with "\?" could not be made/)]);
});

it.each([
  ['an embedded daemon', { kind: 'embedded' }, [], '"cotal up --detach"'],
  ['an open mesh', { kind: 'background' }, [fact('mode', true, 'open', '')], '"cotal up --detach"'],
  ['a foreground "up"', { kind: 'foreground', pid: 71 }, [], '"cotal up --standby"; before any'],
  [
    'a foreground "up" and an embedded daemon',
    { kind: 'foreground', pid: 71 },
    [fact('delivery.process', true, { embedded: true }, '')],
    '"cotal up"; before any',
  ],
  ['a container that runs only this command', { kind: 'elsewhere' }, [], '"cotal up --standby"'],
])('without a broker, the start that is advised fits %s', (_, way, facts, command) => {
  const [first] = adviceFor([fact('broker.process', false, null, ''), ...facts], { ...place, way });
  expect(first).toContain(`start the mesh with ${command}`);
});

it.each([
  [true, '"cotal up --detach --quota N"'],
  [false, '"cotal up --quota N"'],
])('a mesh in another container, detached there: %s, is advised %s', (isDetached, command) => {
  const way = { kind: 'elsewhere', host: 'mesh', isDetached };
  expect(adviceFor([fact('delivery.shortfall', false, [], '')], { ...place, way })[0]).toContain(command);
});

it('while the daemon is dead, a start that is advised for another check waits for its lease too', () => {
  expect(advice('mesh.record', 'delivery.process')[0]).toMatch(/^run "cotal up --detach --standby" to record/);
});

it.each(['certificate.authority', 'revocations.sent', 'agents.added', 'agents.rotated', 'credential.observer'])(
  'cotal doctor --fix does not advise itself for %s',
  (name) => {
    const [line] = advice(name);
    expect(line).toContain('cotal doctor --fix');
    const repaired = adviceFor([fact(name, false, null, '')], { ...place, isRepaired: true });
    expect(repaired).toEqual([expect.not.stringContaining('cotal doctor')]);
  },
);

it('cotal doctor says how to restart a broker whose store answers nothing, also beside another failure', () => {
  const silent = ['store.space', 'store.layout'].map((name) => fact(name, null, null, 'unknown: timeout'));
  const facts = [fact('broker.answers', true, {}, ''), ...silent];
  const restart = expect.stringMatching(/^if the store still does not answer.*"cotal down" and "cotal up --detach"/);
  expect(adviceFor(facts, place)).toEqual([expect.stringContaining('may only be busy'), restart]);
  expect(adviceFor([...facts, fact('delivery.parked', false, [], '')], place)).toEqual([expect.any(String), restart]);
  expect(adviceFor(facts.slice(0, 2), place)).toEqual([expect.stringContaining('may only be busy')]);
  expect(adviceFor([...facts, fact('cluster.nodes', false, {}, '')], place)).not.toContainEqual(restart);
});

it('cotal doctor names the waiting jobs and "cotal job" for a worker that stands still at their limit, and for no other', () => {
  const adviceAt = (reason) => {
    const worker = { agent: 'local.release', host: 'ci', pid: 71, seq: 9, ms: 60_000, reason };
    return adviceFor([stalledFact('delivery.stalled', [worker])], place).join();
  };
  const { message } = new Plane3Error('park.full', { member: 'local.release', limit: 10_000 });
  expect(adviceAt(message)).toMatch(/waiting jobs.*"cotal job" lists them/);
  expect(adviceAt('the broker does not answer')).not.toContain('cotal job');
});

const again = (part: string, what: string) =>
  `start the program that embeds the ${part} again; if you no longer embed that part, "cotal down ${what}" removes its record`;

it.each([
  ['manager', ['start the mesh with "cotal up --detach --standby --no-manager"', again('manager', 'manager')]],
  [
    'delivery',
    [
      'start the mesh with "cotal up --detach --no-delivery --no-manager"',
      again('daemon', 'delivery'),
      'once the daemon serves, start the manager with "cotal up --detach --no-delivery"',
    ],
  ],
])('if a killed program embedded only %s, the advice leaves that part to it, and starts the other', (what, lines) => {
  const facts = ['broker', 'delivery', 'manager'].map((each) =>
    fact(`${each}.process`, false, each === what ? { embedded: true } : null, ''),
  );
  expect(adviceFor(facts, { ...place, way: { kind: 'background', hostless: [what] } })).toEqual(lines);
});

it("in a standby's folder too, a killed program is to be started again", () => {
  const facts = ['delivery.process', 'delivery.lease'].map((name) => fact(name, false, null, ''));
  const way = { kind: 'standby', hostless: ['delivery'] };
  expect(adviceFor(facts, { ...place, way })).toEqual([again('daemon', 'delivery')]);
});

it.each(['delivery', 'manager'])('for an embedded %s that does not serve, no log file is named', (what) => {
  const facts = [fact(`${what}.process`, true, { embedded: true }, ''), fact(`${what}.lease`, false, null, '')];
  expect(adviceFor(facts, place)).toEqual([expect.stringMatching(/is in the log of the program that embeds it$/)]);
});

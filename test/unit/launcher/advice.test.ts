import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, it, onTestFinished } from 'vitest';
import { readNumbers } from '../../../src/domain/config.ts';
import { adviceFor } from '../../../src/launcher/doctor/advice.ts';
import { fact } from '../../../src/launcher/doctor/fact.ts';
import { forDetached, isDetached } from '../../../src/launcher/doctor/foreground.ts';
import { afterRepair } from '../../../src/launcher/doctor/repair.ts';

const place = { root: '/mesh', space: 'main', numbers: readNumbers({}) };
const advice = (...names: string[]) =>
  adviceFor(
    names.map((name) => fact(name, false, null, '')),
    place,
  );
const DELIVERY = ['delivery.process', 'delivery.lease', 'delivery.rail', 'credential.delivery'];

it('cotal doctor advises only "cotal up" when a stopped broker or daemon makes several checks fail', () => {
  expect(advice('broker.process', 'broker.answers', 'manager.process', ...DELIVERY)).toEqual([
    'start the mesh with "cotal up"',
  ]);
  expect(advice(...DELIVERY)).toEqual([expect.stringContaining('start the delivery daemon with "cotal up"')]);
});

it.each(['delivery', 'manager'])('cotal doctor advises no second start of a %s process that is starting', (what) => {
  const facts = [fact(`${what}.process`, false, { record: 'stale', starting: [71] }, '')];
  expect(adviceFor(facts, place)).toEqual([expect.stringMatching(/is starting \(pid 71\).*check again/)]);
  const crashed = [
    fact('up.process', true, { pid: process.pid }, ''),
    fact(`${what}.process`, false, { record: 'stale' }, ''),
  ];
  expect(adviceFor(crashed, place)).toEqual([expect.stringMatching(/^if the mesh in the foreground.*starts it again/)]);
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

it('beside the "cotal up" of a container, doctor advises neither a second one nor "cotal down"', async () => {
  const up = spawn('cat', [], { env: { ...process.env, COTAL_ENTRYPOINT: '1' } });
  onTestFinished(() => void up.kill());
  // A process shows no environment until its program runs.
  up.stdin.write('\n');
  await once(up.stdout, 'data');
  const names = `broker.answers certificate.server timers.firing space.accounts store.history store.writes store.layout
    agents.connections delivery.process manager.process delivery.shortfall delivery.discarded`;
  for (const name of names.split(/\s+/)) {
    const [line] = adviceFor([fact('up.process', true, { pid: up.pid }, ''), fact(name, false, null, '')], place);
    expect(line).toMatch(/docker restart|the container's command/);
    expect(line).not.toMatch(/cotal (up|down)/);
  }
});

it('checks that could not be made get one common line, and never the advice for their failure', () => {
  const names = ['delivery.discarded', 'delivery.shortfall', 'store.space', 'store.layout', 'broker.clock'];
  const facts = names.map((name) => fact(name, null, null, 'unknown: timeout'));
  expect(adviceFor(facts, place)).toEqual([expect.stringMatching(/^the checks with "\?" could not be made/)]);
});

const broker = fact('broker.process', true, { pid: 71 }, '');

it.each([
  ['its own broker', true, [broker]],
  ['a cluster that answers', true, [fact('broker.answers', true, {}, '')]],
  ['no broker', false, [fact('broker.process', false, null, ''), fact('broker.answers', false, null, '')]],
  ['a broker in another container', false, [fact('broker.process', true, { pid: null, host: 'mesh' }, '')]],
  ['an embedded daemon', false, [broker, fact('delivery.process', true, { pid: 72, embedded: true }, '')]],
])('a mesh with %s is advised --detach: %s', (_, wanted, facts) => {
  expect(isDetached(facts, place.root)).toBe(wanted);
});

it('advice that has --detach already gets no second one', () => {
  expect(forDetached(advice('delivery.shortfall')[0])).toContain('"cotal up --detach --quota N"');
});

it.each(['certificate.authority', 'revocations.sent', 'agents.added', 'agents.rotated', 'credential.observer'])(
  'cotal doctor --fix does not advise itself for %s',
  (name) => {
    const [line] = advice(name);
    expect(line).toContain('cotal doctor --fix');
    expect(afterRepair(line)).not.toContain('cotal doctor');
  },
);

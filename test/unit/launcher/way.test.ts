import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { wayOf } from '../../../src/launcher/doctor/mesh-commands.ts';
import { saveSettings } from '../../../src/services/local/broker/saved-settings.ts';
import { upLockPath } from '../../../src/services/local/processes/mesh-locks.ts';
import {
  clearStale,
  processRecord,
  recordOther,
  recordStarting,
} from '../../../src/services/local/processes/process-record.ts';
import { startOf } from '../../../src/services/local/processes/processes.ts';
import { brokerFolder } from '../../../src/services/local/workspace/workspace.ts';

function workspace() {
  const root = mkdtempSync(join(tmpdir(), 'way-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  mkdirSync(brokerFolder(root), { recursive: true });
  return { root, space: 'main' };
}

it.each([
  ['foreground', {}],
  ['container', { COTAL_ENTRYPOINT: '1' }],
])('the holder of the lock of "up" makes the way %s, until it is gone', async (kind, env) => {
  const place = workspace();
  const up = spawn('cat', [], { env: { PATH: process.env.PATH, ...env } });
  onTestFinished(() => void up.kill());
  // A process shows no environment until its program runs.
  up.stdin.write('\n');
  await once(up.stdout, 'data');
  symlinkSync(`${up.pid} ${startOf(up.pid)}`, upLockPath(place.root));
  expect(wayOf(place)).toEqual({ kind, pid: up.pid });
  up.kill();
  await once(up, 'exit');
  expect(wayOf(place)).toEqual({ kind: 'background' });
});

it.each([
  ['delivery', 'embedded'],
  ['manager', 'background'],
])('a program that embeds %s makes the way %s', (what, kind) => {
  const place = workspace();
  const record = processRecord({ ...place, what });
  record.begin();
  expect(wayOf(place)).toEqual({ kind });
  record.remove();
});

/** A host whose pid another process has now. */
const KILLED = { pid: process.ppid, start: '00000000 1', embeddedIn: '1:1' };

it.each([
  ['served', recordOther],
  ['stood by, or waited for the broker', recordStarting],
])('a host that was killed while it %s is remembered until another runs, or its record is cleared', (_, leave) => {
  const place = workspace();
  const name = { ...place, what: 'manager' };
  leave(name, KILLED);
  const remembered = { kind: 'background', hostless: ['manager'] };
  expect([wayOf(place), wayOf(place)]).toEqual([remembered, remembered]);
  clearStale(name);
  expect(wayOf(place)).toEqual({ kind: 'background' });

  leave(name, KILLED);
  const next = processRecord(name);
  next.begin();
  expect(wayOf(place)).toEqual({ kind: 'background' });
  next.write(() => true);
  expect(wayOf(place)).toEqual({ kind: 'background' });
  next.remove();
  expect(wayOf(place)).toEqual({ kind: 'background' });
});

it.each(['leave', 'remove'])(
  'a standby that was killed while another served is forgotten at that one’s "%s"',
  (end) => {
    const place = workspace();
    const name = { ...place, what: 'manager' };
    const serving = processRecord(name);
    serving.begin();
    serving.write(() => true);
    recordStarting(name, KILLED);
    serving[end]();
    serving.remove();
    expect(wayOf(place)).toEqual({ kind: 'background' });
  },
);

it('a folder with servers and without keys is that of a standby', () => {
  const place = workspace();
  const usual = { version: 2, mode: 'auth', host: '127.0.0.1', port: 1, durability: 'strict', tls: false, spaces: {} };
  saveSettings(place.root, { ...usual, servers: ['nats://127.0.0.1:1'] });
  expect(wayOf(place)).toEqual({ kind: 'standby' });
});

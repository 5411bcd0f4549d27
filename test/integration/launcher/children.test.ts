/** Processes that `cotal up` cannot start, cannot record, or has to start again. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { readNumbers } from '../../../src/domain/config.ts';
import { Plane3Error } from '../../../src/domain/errors/catalogue.ts';
import { childServices, type PlaneProbe } from '../../../src/launcher/children.ts';
import { planeProbe } from '../../../src/launcher/plane-probe.ts';
import { inspectProcess } from '../../../src/services/local/processes/processes.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'plane3-children-'));
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

const connectAs = () => Promise.reject(new Error('there is no broker'));
const noBroker = planeProbe({ mesh: { connectAs }, space: 'main', timeoutMs: 1_000 });

const children = (plane: PlaneProbe = noBroker) =>
  childServices({
    root,
    space: 'main',
    numbers: readNumbers({}),
    journal: new TestJournal(),
    output: 'inherit',
    broker: () => ({ url: 'nats://127.0.0.1:1', tls: false }),
    prepare: async () => {},
    plane,
  });
const spawn = (): Promise<unknown> => children().spawn('delivery', new AbortController().signal);

it('when the launcher cannot write a child’s pid file, it kills the child before it reports the failure', async () => {
  writeFileSync(join(root, '.cotal'), 'not a folder');
  const error = await spawn().catch((thrown: unknown) => thrown);
  if (!(error instanceof Plane3Error)) throw error;
  const [, pid] = /\.starting\.(\d+)$/.exec(String(error.facts.path)) ?? [];
  expect(inspectProcess(Number(pid))).toEqual({ kind: 'gone' });
});

it('the launcher reports a child process that cannot be spawned as a failed start', async () => {
  rmSync(root, { recursive: true });
  await expect(spawn()).rejects.toThrow('could not be started');
});

it('the launcher waits for the lease to expire before restarting a crashed daemon, and 30 s before restarting a manager', async () => {
  const lease = { kind: 'held', holder: 'local.delivery', incarnation: 'a', ready: true, ageMs: 29_000 } as const;
  const { explain } = children({ ...noBroker, look: async () => ({ lease, answers: [] }) });
  const exit = { pid: 0, code: 1, signal: null };
  expect(await explain({ name: 'delivery', ...exit })).toMatchObject({ waitMs: 1_250 });
  expect(await explain({ name: 'manager', ...exit })).toMatchObject({ waitMs: 30_000 });
});

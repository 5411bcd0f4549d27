/** `cotal inspect` on one mesh, beside which other processes come and go. */
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { TcpProxy } from '../../../src/torture/proxy.ts';
import { until } from '../../support/until.ts';
import { Workstation } from '../../support/workstation.ts';

vi.setConfig({ testTimeout: 180_000, hookTimeout: 180_000 });

const ws = new Workstation({}, { manager: true });
const LATEST = 'inspect.delivery.KEY.json';
const ownFiles = () => globSync(ws.file('inspect.delivery.KEY.*.json'));
let address: string;

beforeAll(async () => {
  expect(await ws.run(['up', '--detach', '--port', 0, '--inspect'])).toMatchObject({ code: 0 });
  address = await until(() => ws.read(LATEST), 'the address of the daemon');
});
afterAll(() => ws.dispose());

const inspect = () => ws.run(['inspect', 'delivery', '--json']);
const findsDaemon = async () => expect((await inspect()).json()).toMatchObject({ pid: ws.recorded('delivery') });

async function startStandby() {
  const standby = ws.start(['deliver', '--standby', '--inspect']);
  await ws.said(standby, '(open it with "cotal inspect delivery")');
  return standby;
}

function end(running, signal = 'SIGTERM') {
  running.kill(signal);
  return running.ended;
}

it('the address is printed, and no success claimed, if the opener fails or its file cannot be written', async () => {
  for (const opener of ['xdg-open', 'open'])
    writeFileSync(resolve(ws.folder, opener), '#!/bin/sh\nexit 3\n', { mode: 0o755 });
  const printed = async () => {
    const terminal = ws.terminal(`DISPLAY=:0 PATH="${ws.folder}:$PATH" cotal inspect`);
    await terminal.ended;
    expect(terminal.stdout()).toContain(JSON.parse(address).token);
    return terminal.stdout();
  };
  expect(await printed()).not.toMatch(/opened|✓/);
  rmSync(ws.file('inspect.html'));
  mkdirSync(ws.file('inspect.html'));
  expect(await printed()).not.toContain('browser');
});

it.each(['SIGKILL', 'SIGTERM'])('the daemon is found after its standby has ended by %s', async (signal) => {
  await end(await startStandby(), signal);
  await findsDaemon();
});

it('a standby is shown with the daemon’s address, and removes the file of a killed one', async () => {
  await end(await startStandby(), 'SIGKILL');
  const standby = await startStandby();
  const ran = await inspect();
  await end(standby);
  expect(ran.json()).toMatchObject({ pid: standby.pid, others: ['manager'] });
  expect(ran.stderr).toContain(JSON.parse(address).token);
  expect(ownFiles().map((path) => readFileSync(path, 'utf8'))).toEqual([address]);
});

it('an inspector is found although another one on its port has answered, as in node:cluster', async () => {
  const token = 'x'.repeat(JSON.parse(address).token.length);
  writeFileSync(ws.file(LATEST), JSON.stringify({ ...JSON.parse(address), token }));
  expect((await inspect()).json().url).toContain(token);
});

it('a damaged address file does not hide the daemon', async () => {
  writeFileSync(ws.file(LATEST), '{');
  await findsDaemon();
});

it('doctor still advises --inspect after a standby has ended', async () => {
  await end(await startStandby());
  await ws.run(['down', 'manager']);
  expect((await ws.run(['doctor'])).stderr).toContain('give each start --inspect again');
});

async function addressesOfWorkers(httpPort: number) {
  const ran = await ws.shell(
    `"${process.execPath}" "${resolve('test/support/cluster-workers.ts')}" "${ws.root}" ${httpPort}`,
  );
  expect(ran.code, ran.stderr).toBe(0);
  return ran.json<string[]>();
}

it('with port 0, each worker of node:cluster has its own inspector and metrics', async () => {
  expect(new Set(await addressesOfWorkers(0)).size).toBe(6);
});

it('workers of node:cluster all open the same fixed port', async () => {
  const placeholder = await TcpProxy.to('');
  const { port } = placeholder;
  await placeholder.close();
  expect((await addressesOfWorkers(port)).filter((url) => url.endsWith(`:${port}`))).toHaveLength(3);
});

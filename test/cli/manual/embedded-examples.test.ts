/** Runs the examples of `createDaemon`, `bindDaemon` and `bindManager` as they are printed, with the commands in their comments. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { blocksOf } from '../../support/examples.ts';
import { until } from '../../support/until.ts';
import { Workstation } from '../../support/workstation.ts';

/** Starts an example in the workspace, after the command that it asks for. */
async function started(station, command, example, ...words) {
  mkdirSync(join(station.root, 'node_modules'));
  symlinkSync(resolve('.'), join(station.root, 'node_modules', 'plane3'));
  symlinkSync(resolve('node_modules/xstate'), join(station.root, 'node_modules', 'xstate'));
  writeFileSync(join(station.root, 'example.mts'), example);

  expect(await station.shell(command)).toMatchObject({ code: 0 });
  return runExample(station, ...words);
}

function runExample(station, ...words) {
  const child = spawn(process.execPath, ['--conditions=plane3-source', 'example.mts', ...words], {
    cwd: station.root,
    env: { COTAL_HOME: station.home, NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE },
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk));
  return { child, ended: once(child, 'close'), output: () => output };
}

it.each(['createDaemon', 'bindDaemon'])(
  'the example of %s serves, and a manager may renew its credential',
  async (name) => {
    const station = new Workstation({ COTAL_LOG_FORMAT: 'json', COTAL_LOG_LEVEL: 'info' });
    onTestFinished(async () => void (await station.dispose()));
    const example = blocksOf('docs/reference/plane3.md', 'ts').find((block) => block.includes(`import { ${name},`));
    const [before, meanwhile] = example.match(/(?<=`)cotal up[^`]*/g);
    const { child: daemon, ended, output } = await started(station, `${before} --port 0`, example);
    await until(() => output().includes('delivery: serving'), output);

    expect(await station.shell(meanwhile)).toMatchObject({ code: 0 });
    const records = station
      .read('manager.KEY.log')
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
    expect(records).toContainEqual(expect.objectContaining({ event: 'manager.proof', end: 'matched' }));
    expect(await station.shell('cotal doctor')).toMatchObject({ code: 0 });

    daemon.kill('SIGINT');
    expect(await ended).toEqual([0, null]);
    expect(output()).toMatch(/^stopped$/m);
    expect(await station.shell('cotal down')).toMatchObject({ code: 0 });
  },
);

it('the service in manager.md serves from its own store, is watched, and passes the checks', async () => {
  const station = new Workstation();
  onTestFinished(async () => void (await station.dispose()));
  const example = blocksOf('docs/manager.md', 'js').find((block) => block.includes('inspectorPort'));
  const [before] = example.match(/(?<=`)cotal up[^`]*/);
  const { child, ended, output } = await started(station, `${before} --port 0`, example, '0');
  await until(() => output().includes('the plane serves'), output, 60_000);

  const [http] = /(?<=metrics.* )http:\S+/.exec(output());
  expect(await (await fetch(`${http}/metrics`)).text()).toMatch(/^plane3_ready 1$/m);
  const { url, pid } = (await station.run(['inspect', '--json'])).json();
  expect([pid, (await fetch(url)).status]).toEqual([child.pid, 200]);
  expect(await station.shell('cotal doctor')).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/credential.delivery +valid until .* secret store shop-secrets/),
  });

  const standby = runExample(station, '0');
  await until(() => standby.output().includes('delivery: standing'), standby.output, 60_000);
  standby.child.kill('SIGTERM');
  expect(await standby.ended, standby.output()).toEqual([0, null]);

  child.kill('SIGTERM');
  expect(await ended).toEqual([0, null]);

  writeFileSync(join(station.root, 'example.mts'), example.replace('new Map()', "new Map([['delivery', 'damaged']])"));
  const failing = runExample(station, '0');
  expect(await failing.ended, failing.output()).toEqual([1, null]);
  expect(await station.shell('cotal down')).toMatchObject({ code: 0 });
});

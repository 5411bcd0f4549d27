/** Runs the examples of `createDaemon` and `bindDaemon` as they are printed, with the commands in their comments. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { blocksOf } from '../../support/examples.ts';
import { until } from '../../support/until.ts';
import { Workstation } from '../../support/workstation.ts';

it.each(['createDaemon', 'bindDaemon'])(
  'the example of %s serves, and a manager may renew its credential',
  async (name) => {
    const station = new Workstation({ COTAL_LOG_FORMAT: 'json', COTAL_LOG_LEVEL: 'info' });
    onTestFinished(async () => void (await station.dispose()));
    const example = blocksOf('docs/reference/plane3.md', 'ts').find((block) => block.includes(`import { ${name},`));
    const [before, meanwhile] = example.match(/(?<=`)cotal up[^`]*/g);
    mkdirSync(join(station.root, 'node_modules'));
    symlinkSync(resolve('.'), join(station.root, 'node_modules', 'plane3'));
    symlinkSync(resolve('node_modules/xstate'), join(station.root, 'node_modules', 'xstate'));
    writeFileSync(join(station.root, 'daemon.mts'), example);

    expect(await station.shell(`${before} --port 0`)).toMatchObject({ code: 0 });
    const daemon = spawn(process.execPath, ['--conditions=plane3-source', 'daemon.mts'], {
      cwd: station.root,
      env: { COTAL_HOME: station.home, NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE },
    });
    onTestFinished(() => void daemon.kill('SIGKILL'));
    const ended = once(daemon, 'close');
    let output = '';
    for (const stream of [daemon.stdout, daemon.stderr]) stream.on('data', (chunk) => (output += chunk));
    await until(
      () => output.includes('delivery: serving'),
      () => output,
    );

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
    expect(output).toMatch(/^stopped$/m);
    expect(await station.shell('cotal down')).toMatchObject({ code: 0 });
  },
);

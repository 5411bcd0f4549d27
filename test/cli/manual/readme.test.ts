/** Runs the examples of the README as they are printed. */
import { execFile } from 'node:child_process';
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { readAll, textOf } from '../../support/agents.ts';
import { blocksOf, examplesOn } from '../../support/examples.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';
import { Workstation } from '../../support/workstation.ts';

const mesh = new RunningMesh();
const { start } = examplesOn(mesh);

it('the README’s examples run one after the other: the post to an absent member, the program, and the question', async () => {
  const station = new Workstation();
  onTestFinished(async () => void (await station.dispose()));
  const [team, question] = blocksOf('README.md', 'sh')
    .filter((block) => block.startsWith('bin/cotal'))
    .map((block) => block.replaceAll('bin/', '').replace('cotal up', 'cotal up --port 0'));

  const { code, stdout, stderr } = await station.shell(team);
  expect(code).toBe(0);
  expect(stdout.match(/(?<=local\.alice: ).*/g)).toEqual(['ship on Friday', 'ship on Friday', 'raises in May']);

  // His file sorts between those of alice and carl.
  expect(await station.shell('cotal agent add bob')).toMatchObject({ code: 0 });
  const program = blocksOf('README.md', 'js').find((block) => block.includes('plane3/client'));
  const [, flag, files] = /^node (\S+) hello\.mjs \S+ (.+?) +#/m.exec(blocksOf('README.md', 'sh').join(''));
  const [url] = /nats:\/\/[\d.:]+/.exec(stdout + stderr);
  const words = [flag, '--input-type=module', '--eval', program, 'hello.mjs', url];
  const paths = files.split(' ').flatMap((pattern) => globSync(join(station.root, pattern)).sort());
  const hello = await promisify(execFile)(process.execPath, [...words, ...paths], { timeout: 60_000 });
  expect(hello).toEqual({ stdout: 'hello\n', stderr: '' });

  const [ask, work] = question.split('\n');
  const answer = station.shell(ask);
  await until(
    async () => (await station.shell('cotal pending carl')).stdout.includes('1 pending'),
    'no question waits',
  );
  expect(await station.shell(work)).toMatchObject({ code: 0 });
  expect(await answer).toMatchObject({ code: 0, stdout: 'IS ANYBODY THERE?\n' });
});

it('the README’s program that asks and answers prints the reply, and ends', async () => {
  const program = blocksOf('README.md', 'js').find((block) => block.includes('plane3/testing'));
  const words = ['--conditions=plane3-source', '--input-type=module', '--eval', program];
  expect((await promisify(execFile)(process.execPath, words)).stdout).toBe('HELLO\n');
});

it('the README’s embedded daemon stands by, takes over from the mesh’s own, and ends on Ctrl-C', async () => {
  const [sender, member] = [await mesh.member('author'), await mesh.member('audience', 'team.news')];
  const daemon = start('README.md', 'plane3/manager', mesh.ws.root);
  await until(() => daemon.output().includes('delivery: standing by'), daemon.output);
  expect(await mesh.shell('cotal down delivery')).toMatchObject({ code: 0 });
  await until(() => daemon.output().includes('the manager and the daemon serve'), daemon.output);
  await sender.post({ channel: 'team.news', text: 'embedded' });
  const read = await readAll(member, { limit: 1, idleMs: 60_000 });
  expect(read.map(textOf)).toEqual(['embedded']);
  const { output } = await mesh.shell('cotal doctor --fix');
  expect(output).toMatch(/✓ delivery\.process +embedded/);
  expect(output).not.toContain('stale process record');
  daemon.child.kill('SIGINT');
  expect(await daemon.ended).toEqual([0, expect.any(String)]);
  expect(await mesh.shell('cotal up --detach')).toMatchObject({ code: 0 });
});

/** Runs the programs of the manual as they are printed. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { expect, onTestFinished } from 'vitest';
import { readAll, textOf } from './agents.ts';
import type { RunningMesh } from './running-mesh.ts';
import { until } from './until.ts';

const project = new URL('../../', import.meta.url);

export const blocksOf = (page: string, language: string): string[] =>
  [...readFileSync(new URL(page, project), 'utf8').matchAll(/^```(\w+)\n(.*?)^```/gms)].flatMap(
    ([, kind, text = '']) => (kind === language ? [text] : []),
  );

/** The README without its table of machines and its map, which are for readers of a clone. */
export const withoutSourceTree = (readme: string): string =>
  readme.replace(/^\| machine \|.*?\n\n/ms, '').replace(/^```text\nsrc\/.*?^```/ms, '');

export function examplesOn(mesh: RunningMesh) {
  /** Starts the page's first example that imports this module. */
  const start = (page: string, module: string, ...args: string[]) => startWith(page, `from '${module}'`, ...args);

  function startWith(page: string, excerpt: string, ...args: string[]) {
    const code = blocksOf(page, 'js').find((block) => block.includes(excerpt)) ?? '';
    expect(code).not.toBe('');
    const address = code.includes('openManager') ? [] : [mesh.url];
    const words = ['--conditions=plane3-source', '--input-type=module', '--eval', code, 'example', ...address, ...args];
    const env = { COTAL_HOME: mesh.ws.home, NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE };
    const child = spawn(process.execPath, words, { cwd: project, env });
    onTestFinished(() => void child.kill('SIGKILL'));
    let output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk) => {
        output += chunk;
      });
    }
    return { child, output: () => output, ended: once(child, 'close').then(([exit]) => [exit, output]) };
  }

  /** The page's example agent joins, reads a post, confirms it, and answers with `says`. */
  async function expectAgent({ name, page, module, says }) {
    const added = await mesh.add(name);
    const [peer, same] = [await mesh.member(`${name}_peer`, 'team.plan'), await mesh.connect(added)];
    const example = start(page, module, added.credsPath, added.principal, added.lifecycleUid);
    await until(async () => (await same.memberships())[0]?.state === 'active', example.output, 60_000);
    await peer.post({ channel: 'team.plan', text: 'are you there?' });
    await until(() => example.output().includes('are you there?'), example.output);
    await until(async () => (await same.pendingCount()).pending === 0, example.output);
    expect(await example.ended).toEqual([0, `${peer.principal}: are you there?\n`]);
    expect((await readAll(peer, { limit: 1, idleMs: 30_000 })).map(textOf)).toEqual([says]);
  }

  return { start, startWith, expectAgent };
}

/** The README has `cotal ask` wait in one terminal, while a second runs the worker. In a script, it goes to the background. */
export const inOneShell = (script: string): string =>
  script.replace(/^(bin\/)?cotal ask [^#\n]*/m, (ask) => `${ask} & `);

/** Agents that take direct posts, and workers whose runs the test ends. */
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { addAgent } from '../../src/manager/embed.ts';
import type { RunningMesh } from './running-mesh.ts';

export function jobsOf(mesh: RunningMesh) {
  const direct = async (name: string) => mesh.connect(await addAgent(mesh.station, { name, direct: true }));
  const all = (...names: string[]) => Promise.all(names.map(direct));

  /** A job's text names a file, and its run ends with the script in that file once it is there. */
  function worker(name: string, ...options: string[]) {
    const script = 'read -r job; until [ -s "$job" ]; do sleep 0.05; done; . "./$job"';
    const running = mesh.ws.start(['work', '--as', name, '--reply', ...options, '--', 'sh', '-c', script], {
      cwd: mesh.ws.root,
    });
    onTestFinished(() => running.kill('SIGKILL'));
    return running;
  }
  const finish = (job: string, script: string) => {
    const path = join(mesh.ws.root, job);
    writeFileSync(`${path}.new`, script);
    renameSync(`${path}.new`, path);
  };

  return { all, worker, finish };
}

/** A boss and a clerk who take direct posts, on a mesh whose daemon runs in the test's process. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { afterAll, beforeAll, onTestFinished } from 'vitest';
import { startMesh, type TestMesh } from '../../src/testing/mesh.ts';
import { COTAL } from './cli.ts';
import { TestJournal } from './delivery/daemon.ts';
import { until } from './until.ts';

const GRANT = { direct: true, read: ['team.>'], post: ['team.>'] };

/** One mesh for all tests of a file. */
export function offices(meshOptions = {}) {
  let mesh: TestMesh;
  let count = 0;
  beforeAll(async () => {
    mesh = await startMesh(meshOptions);
  });
  afterAll(() => mesh.stop());

  async function connect(name: string, options = {}) {
    const agent = await mesh.manager.agent(name, GRANT, { timeoutMs: 30_000, ...options });
    onTestFinished(() => agent.close());
    return agent;
  }

  /** Starts a command, which ends with the test at the latest. */
  function cotal(words: string[], env = {}) {
    const child = spawn(COTAL, words, { cwd: mesh.root, env: { ...process.env, COTAL_HOME: mesh.home, ...env } });
    const ran = { stdout: '', stderr: '', ended: once(child, 'close').then(() => ran) };
    child.stdout.on('data', (text) => (ran.stdout += text));
    child.stderr.on('data', (text) => (ran.stderr += text));
    onTestFinished(async () => {
      child.kill('SIGKILL');
      await ran.ended;
    });
    return ran;
  }

  async function office(options = {}) {
    const [from, to] = [`boss${++count}`, `clerk${count}`];
    const journal = new TestJournal();
    const [boss, clerk] = await Promise.all([from, to].map((name) => connect(name, { journal, ...options })));
    /** Waits until the job has these fields, and returns it. */
    const seen = (id: string, isRight) =>
      until(
        async () => {
          const job = await boss.job({ to, id });
          return isRight(job) && job;
        },
        () => boss.job({ to, id }),
      );
    return { from, to, boss, clerk, journal, seen };
  }

  return { office, connect, cotal, mesh: () => mesh };
}

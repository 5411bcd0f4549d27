/** Agents that ask each other for child jobs, on a running mesh. */
import { once } from 'node:events';
import { resolve } from 'node:path';
import { onTestFinished } from 'vitest';
import { textOf } from '../../src/client/client.ts';
import { addAgent } from '../../src/manager/embed.ts';
import { until } from './until.ts';

export const echo = ({ message }) => `re ${textOf(message)}`;
export const passTo =
  ({ name }) =>
  async ({ message, ask }) =>
    textOf(await ask({ to: name, text: textOf(message) }));
/** A handler that works until its signal aborts, and notes why it did. */
export const endless = (reasons: string[]) => (job) =>
  once(job.signal, 'abort').then(() => void reasons.push(job.signal.reason.code));
export const hasPending = (agent, count: number) =>
  until(async () => (await agent.pendingCount()).pending === count, `${agent.name} has not ${count} pending`, 60_000);
export const hasParked = (agent) =>
  until(async () => (await agent.parked()).items[0], `${agent.name} has parked nothing`);
export const hasOutcome = (agent, outcome: string) =>
  until(
    () => agent.outcomes.includes(outcome),
    () => agent.outcomes,
  );

export function teamsOn(mesh) {
  const { ws } = mesh;
  const quiet = { journal: { tell: () => {} } };
  let teams = 0;

  /** New agents by their roles. Each has `runs`, the texts that its handlers were given, and `outcomes`. */
  async function team(...roles: string[]) {
    const number = ++teams;
    const agents = roles.map(async (role) => {
      const grant = { name: `${role}${number}`, direct: true, read: ['team.>'], post: ['team.>'] };
      const agent = await mesh.connect(await addAgent(mesh.station, grant), quiet);
      const [runs, outcomes] = [[], []];
      /** @returns A function that stops the worker, as a deploy does. */
      const serve = (handler, options = {}) => {
        const stop = new AbortController();
        const noted = (job) => {
          runs.push(textOf(job.message));
          return handler(job);
        };
        const onOutcome = ({ outcome }) => outcomes.push(outcome);
        const working = agent.work(noted, { ...options, signal: stop.signal, onOutcome });
        return () => {
          stop.abort();
          return working;
        };
      };
      return Object.assign(agent, { runs, outcomes, serve });
    });
    return Promise.all(agents);
  }

  const tree = async (...words: string[]) => {
    const { code, stdout } = await ws.run(['job', ...words]);
    return {
      code,
      text: stdout
        .replace(/child-\w+/g, 'CHILD')
        .replace(/\d+ s\b/g, 'N s')
        .replace(/20\d\d-\S+/g, 'TIME'),
    };
  };

  function startWorker(name: string, script: string, ...flags: string[]) {
    const env = { PATH: `${resolve('bin')}:${process.env.PATH}` };
    const worker = ws.start(['work', '--as', name, '--reply', ...flags, '--', 'sh', '-ec', script], {
      cwd: ws.root,
      env,
    });
    onTestFinished(() => worker.kill('SIGKILL'));
    return worker;
  }

  return { team, tree, startWorker };
}

/** Takes examples/service.ts through a deploy and a crash, as its operator and its load balancer would. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished } from 'vitest';
import { addAgent, listAgents, openWorkstation } from '../../src/embedding/manager.ts';
import { readSettings, trustOf } from '../../src/services/local/broker/saved-settings.ts';
import { until } from './until.ts';

const PATIENT = 120_000;

export async function startService(ws, [program, ...words]) {
  const child = spawn(program, [...words, ws.root, '0'], { env: { ...process.env, COTAL_HOME: ws.home } });
  onTestFinished(() => void child.kill('SIGKILL'));
  const service = { child, url: '', said: '', ended: once(child, 'close') };
  for (const output of [child.stdout, child.stderr]) output.on('data', (text) => (service.said += text));
  service.url = (await hasSaid(service, /listening on (\S+)\n/))[1];
  expect((await fetch(`${service.url}/health`)).status).toBe(200);
  return service;
}

export const hasSaid = (service, line) =>
  until(
    () => line.exec(service.said) ?? false,
    () => service.said,
    PATIENT,
  );

/** Four callers, each with one request at a time to `load.service`. */
function startLoad(service) {
  const load = { service, sent: 0, right: 0, failures: [], isOver: false };
  const callers = Array.from({ length: 4 }, async () => {
    while (!load.isOver && load.failures.length === 0 && load.sent < 1_000) {
      const body = `task ${load.sent++}`;
      const answer = await fetch(load.service.url, { method: 'POST', body })
        .then((response) => response.text())
        .catch(String);
      if (answer === body.toUpperCase()) load.right++;
      else load.failures.push(answer);
    }
  });
  return Object.assign(load, {
    async answered(more) {
      const wanted = load.right + more;
      await until(
        () => load.right >= wanted || load.failures.length > 0,
        () => load.service.said,
        PATIENT,
      );
      expect(load.failures).toEqual([]);
    },
    async end() {
      load.isOver = true;
      await Promise.all(callers);
    },
  });
}

export async function deployAndCrash(ws, command) {
  const up = await ws.run(['up', '--port', 0, '--detach', '--tls', '--no-delivery', '--no-manager', '--json']);
  expect(up.code, up.stderr).toBe(0);
  const station = await openWorkstation({
    root: ws.root,
    space: 'main',
    url: up.json().broker.url,
    tls: trustOf(ws.root, readSettings(ws.root)),
  });
  onTestFinished(station.close);
  const living = () => listAgents(station, { living: true });
  const isHalfRetired = async () => (await living()).some(({ state }) => state === 'retiring');

  const old = await startService(ws, command);
  await hasSaid(old, /manager: serving/);
  const next = await startService(ws, command);
  const load = startLoad(old);
  await load.answered(4);
  load.service = next;
  // The old process still has requests when it is stopped, but none that are on their way to it.
  await load.answered(1);
  await fetch(`${old.url}/health`);
  old.child.kill('SIGTERM');
  expect(await old.ended, old.said).toEqual([0, null]);
  await hasSaid(next, /manager: serving/);
  await load.answered(8);
  await load.end();
  expect(load.failures).toEqual([]);
  const jobs = `${old.said}${next.said}`.match(/job of \S+/g);
  expect([jobs.length, new Set(jobs).size]).toEqual([load.sent, load.sent]);
  expect(await living(), next.said).toMatchObject([{ principal: 'local.worker' }]);

  const doomed = startLoad(next);
  const isFrozenInRetirement = async () => {
    if (!(await isHalfRetired())) return false;
    next.child.kill('SIGSTOP');
    if (await isHalfRetired()) return true;
    next.child.kill('SIGCONT');
    return false;
  };
  await until(isFrozenInRetirement, 'a retirement is under way', PATIENT);
  next.child.kill('SIGKILL');
  await doomed.end();
  const { principal: overdue } = await addAgent(station, { name: 'task_1_overdue' });

  const last = await startService(ws, command);
  await hasSaid(last, /manager: serving/);
  const isCleared = async () =>
    (await living()).every(({ principal, state }) => state !== 'retiring' && principal !== overdue);
  await until(isCleared, () => last.said, PATIENT);
  expect(await (await fetch(last.url, { method: 'POST', body: 'again' })).text()).toBe('AGAIN');
  last.child.kill('SIGTERM');
  expect(await last.ended, last.said).toEqual([0, null]);
}

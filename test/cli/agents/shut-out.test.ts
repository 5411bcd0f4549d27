/** An agent whose narrower grant waits for a daemon is shut out meanwhile, and comes back by itself or as it is advised. */
import { rmSync } from 'node:fs';
import { expect, it } from 'vitest';
import { agentCredsPath } from '../../../src/services/local/keys/mint.ts';
import { untilHandedOff } from '../../support/agents.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { teamsOn } from '../../support/teams.ts';

reuseProcess();
const mesh = new RunningMesh([], {}, { manager: true });
const { ws } = mesh;
const { startWorker } = teamsOn(mesh);
const fileOf = (name: string) => agentCredsPath({ root: ws.root, space: 'main' }, `local.${name}`);

async function cotal(line: string, code = 0, env = {}): Promise<string> {
  const ran = await ws.run(line.split(' '), { env });
  expect(ran.code, ran.stdout + ran.stderr).toBe(code);
  return ran.stdout + ran.stderr;
}

it('a worker ends its run while a grant waits, and runs the job again once the repeat of that grant has succeeded', async () => {
  for (const name of ['boss', 'bob']) await cotal(`agent add ${name} --direct --read team.> --post team.>`);
  await cotal('join team.lost --as bob');
  const firstRun = `touch ran; trap 'echo run ended >&2; exit 1' TERM; echo begun >&2; sleep 300 & wait`;
  const worker = startWorker('bob', `if [ -e ran ]; then echo done; else ${firstRun}; fi`);
  await cotal('post --to bob job --id job --as boss');
  await ws.said(worker, 'begun');
  await cotal('post team.lost secret --as boss');
  const bob = await mesh.connect({ credsPath: fileOf('bob') });
  await untilHandedOff(bob, 2);
  await bob.close();
  await cotal('down delivery');

  const words = ['agent', 'grant', 'bob', '--read', 'team.plan'];
  const first = ws.start(words);
  await ws.said(first, 'waiting for a delivery daemon');
  expect(first.stderr()).toContain('shut out');
  await ws.said(worker, 'the broker refuses the credential');
  first.kill('SIGINT');
  await first.ended;
  const repeat = ws.start(words);
  await ws.said(worker, 'run ended', 60_000);
  await cotal('up --detach');
  expect(await repeat.ended, repeat.stderr()).toMatchObject({ code: 0 });
  expect(await cotal('ask --to bob --id job --as boss --wait 2m')).toContain('done');
  expect(worker.stderr()).not.toContain('team.lost');
}, 300_000);

it('the advice for a shut-out agent, and for one without a file, works as it is printed', async () => {
  const { reader } = await mesh.pending('carl', [{ text: 'secret' }]);
  await reader.close();
  await cotal('down manager');
  await cotal('down delivery');
  await cotal('agent grant carl --read team.plan', 1, { COTAL_MANAGER_RAIL_WAIT_MS: '300' });
  await cotal('up --detach');
  const firstAdvice = async (line: string) => /"cotal (?!agent list)([^"]+)"/.exec(await cotal(line, 1))[1];
  const advised = await firstAdvice('inbox --confirm --as carl');
  expect(await cotal(advised, 1)).toMatch(/shut out: .* local\.carl\n.*repeat the "cotal agent grant/s);
  expect(await firstAdvice('agent export carl --out -')).toBe('agent grant');
  await cotal('agent grant carl --read team.plan');

  rmSync(fileOf('carl'));
  await cotal(await firstAdvice('agent export carl --out -'));
  expect(await cotal('agent export carl --out -')).toContain('BEGIN NATS USER JWT');
}, 300_000);

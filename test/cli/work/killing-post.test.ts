/** A post that kills each of its workers at once. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { agentCredsPath } from '../../../src/services/local/keys/mint.ts';
import { offices } from '../../support/office.ts';
import { expireDeliveries } from '../../support/redelivery.ts';
import { until } from '../../support/until.ts';

const { office, cotal, mesh } = offices();
const said = async (...words: string[]) => (await cotal(words).ended).stdout;

function handler(name: string) {
  const program = join(import.meta.dirname, '../../support/fragile-worker.ts');
  const args = ['--conditions=plane3-source', program, mesh().url, agentCredsPath(mesh(), `local.${name}`)];
  const child = spawn(process.execPath, args, { stdio: 'ignore' });
  onTestFinished(() => void child.kill('SIGKILL'));
  return once(child, 'exit');
}
const command = (name: string) => said('work', '--as', name, '--', 'sh', '-c', 'kill -9 $PPID');

async function story(crash: (name: string) => Promise<unknown>) {
  const { boss, clerk, to } = await office();
  const { seq } = await boss.post({ to, id: 'poison', text: 'x' });
  // The first delivery is not reported.
  for (let n = 0; n < 4; n++) {
    await crash(to);
    await boss.post({ to, text: 'good' });
    await clerk.work(() => {}, { limit: 1 });
    await expireDeliveries(mesh(), clerk.member);
  }
  const row = async () => JSON.parse(await said('pending', to, '--json'));
  await until(async () => (await boss.job({ to, id: 'poison' })).readers === 0, row, 60_000);
  expect(await said('status')).toMatch(
    new RegExp(`! ${to} +[34] readers vanished while running #${seq}; --max-deliveries .* cotal job '#${seq}'`),
  );

  await clerk.work(() => {}, { limit: 1, maxDeliveries: 3 });
  expect((await row()).verdict.text).toBe('1 parked');
  await said('parked', to, '--retry', 'all');
  await until(async () => (await row()).handedOff === 1, row, 60_000);
  expect(await row()).toMatchObject({ pending: 1, verdict: { level: 'fine' } });
}

it('status names a post that has killed three workers, until it is parked; its retry counts anew', async () => {
  await Promise.all([handler, command].map(story));
}, 400_000);

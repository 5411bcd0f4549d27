/** What a job is doing, who reads, and taking a job back: through the library, the commands and MCP. */
import { expect, it } from 'vitest';
import { textOf } from '../../src/client/client.ts';
import { addAgent } from '../../src/manager/embed.ts';
import { RunningMesh } from '../support/running-mesh.ts';

const mesh = new RunningMesh();
const direct = async (name: string) => mesh.connect(await addAgent(mesh.station, { name, direct: true }));
const all = (...names: string[]) => Promise.all(names.map(direct));

it('a worker logs each run with its id and duration, and tells a sender with --only-failures of nothing else', async () => {
  const [cron] = await all('cron', 'clerk');
  const posted = await mesh.shell('cotal post --to clerk "echo report" --as cron --id one --only-failures');
  expect(posted.code).toBe(0);
  await cron.post({ to: 'clerk', text: 'true', id: 'two\n\x1b[2J✓', onlyFailures: true });
  await cron.post({ to: 'clerk', text: 'sleep 0.2; exit 65', id: 'three', onlyFailures: true });
  await cron.post({ to: 'clerk', text: 'true', id: 'four' });
  const { output } = await mesh.shell('cotal work --as clerk --reply --limit 4 -- sh');
  const lines = output.replace(/ to.clerk #\d+ of local.cron/g, '').replace(/ran [\d.]+ s/g, 'ran T');
  expect(lines.split('\n').slice(1, 8)).toEqual([
    '•: attempt 1 starts (id one)',
    'report',
    '✓: done (id one, ran T)',
    '•: attempt 1 starts (id "two\\n\\u001b[2J✓")',
    '✓: done (id "two\\n\\u001b[2J✓", ran T)',
    '•: attempt 1 starts (id three)',
    '✗ is parked: exit code 65; see "cotal parked" (id three, ran T)',
  ]);
  expect(Number(/three, ran ([\d.]+)/.exec(output)?.[1])).toBeGreaterThanOrEqual(0.2);
  expect((await cron.history('to.cron')).items.map(({ msg }) => [msg.replyTo, textOf(msg)])).toEqual([
    ['three', 'local.clerk has parked this post (exit code 65)'],
    ['four', 'local.clerk is done with this post, and has no reply'],
  ]);
  expect(await mesh.shell('cotal post team.a x --as cron --only-failures')).toMatchObject({
    output: expect.stringContaining('--only-failures needs --to'),
  });
});

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { credsText } from '../../../src/services/credential.ts';
import { writeAtomic } from '../../../src/services/local/workspace/files.ts';
import { fixtureOfEachTest, readAll, textOf } from '../../support/agents.ts';
import { until } from '../../support/until.ts';

const fixture = fixtureOfEachTest();
const example = fileURLToPath(new URL('../../../examples/agent.ts', import.meta.url));

it('examples/agent.ts joins a channel, posts a greeting, prints the posts it receives, and exits 0 on SIGTERM', async () => {
  await fixture.serve();
  const [alice, bob] = [await fixture.connect(await fixture.add('alice')), await fixture.add('bob')];
  await alice.join('team.general');
  const creds = join(fixture.mesh.root, 'bob.creds');
  writeAtomic(creds, credsText(bob.credential), 0o600);
  const child = spawn(
    process.execPath,
    ['--conditions=plane3-source', example, fixture.mesh.url, creds, 'team.general'],
    {
      stdio: ['ignore', 'pipe', 'pipe'],
    },
  );
  const lines: string[] = [];
  for (const input of [child.stdout, child.stderr]) createInterface({ input }).on('line', (line) => lines.push(line));
  const ended = once(child, 'exit');
  try {
    await until(
      () => lines.includes('team.general: durable'),
      () => lines,
      60_000,
    );
    expect((await readAll(alice, { limit: 1, idleMs: 30_000 })).map(textOf)).toEqual(['bob is here']);
    await alice.post({ channel: 'team.general', parts: [{ kind: 'data', data: {} }] });
    await alice.post({ channel: 'team.general', text: 'welcome' });
    await until(
      () =>
        lines.includes('local.alice: welcome') &&
        lines.some((line) => line.includes('is parked: the post has no text')),
      () => lines,
      30_000,
    );
  } finally {
    child.kill('SIGTERM');
  }
  expect(await ended).toEqual([0, null]);
});

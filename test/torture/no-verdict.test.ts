/** A run ends with a verdict on the faults that it was asked for, or says why it has none. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { findNatsServer } from '../../src/services/local/broker/nats-binary.ts';
import { run } from '../../src/torture/run.ts';
import type { Script, Step } from '../../src/torture/schedule.ts';
import { Workstation } from '../support/workstation.ts';

let ws: Workstation;
beforeEach(() => {
  ws = new Workstation();
});
afterEach(async () => {
  vi.unstubAllEnvs();
  expect(await ws.dispose()).toEqual([]);
});

const scriptWith = (...steps: Step[]): Script => ({ version: 1, found: '', seed: 1, agents: 2, servers: 1, steps });
const FILL = scriptWith({ at: 0, do: 'fill', target: 'disk', forMs: 100 });

function file(name: string, text: string): string {
  writeFileSync(join(ws.folder, name), text, { mode: 0o755 });
  return join(ws.folder, name);
}

/** A PATH on which `mount` refuses, as it does for an ordinary user. */
function withoutMount(): { PATH: string } {
  mkdirSync(join(ws.folder, 'bin'));
  file('bin/mkfs.ext4', '#!/bin/sh\n');
  file('bin/mount', '#!/bin/sh\necho "mount: not permitted" >&2; exit 32\n');
  return { PATH: `${join(ws.folder, 'bin')}:${process.env.PATH}` };
}

it('cotal torture fails, naming the failed step and the log folder, when the broker does not come back from a restart', async () => {
  const { path } = await findNatsServer();
  const once = `#!/bin/sh\n[ "$1" = -c ] && ! mkdir ${ws.folder}/started 2>/dev/null && exit 1\nexec ${path} "$@"\n`;
  const script = scriptWith(
    { at: 0, do: 'restart', target: 'broker' },
    { at: 3_000, do: 'join', agent: 'agent0', channel: 'ops' },
  );
  const words = ['torture', '--script', file('script.json', JSON.stringify(script)), '--keep', ws.root, '--json'];
  const ran = await ws.run(words, { env: { COTAL_NATS_SERVER: file('nats-server', once) } });
  expect([ran.code, ran.json()]).toMatchObject([1, { error: { code: 'torture.no-verdict' } }]);
  expect(ran.stderr).toMatch(/^✗ the run with seed 1 has no verdict: restart broker: broker did not start/);
  expect(ran.stderr).toContain(`Its logs are in ${ws.root}`);
  expect(ran.stderr).not.toMatch(/^\s+at /m);
});

it('a torture run fails with an error when its script asks for a network partition but there is only one server', async () => {
  const script = scriptWith({ at: 0, do: 'partition', target: 'broker', forMs: 100 });
  await expect(run({ script, folder: ws.root, drainMs: 1_000 })).rejects.toThrow(
    'partition broker 100: a single server',
  );
});

it('cotal torture refuses a script with a disk fault when it lacks the right to mount file systems', async () => {
  const env = withoutMount();
  const ran = await ws.run(['torture', '--script', file('script.json', JSON.stringify(FILL))], { env });
  expect([ran.code, ran.stderr]).toEqual([1, expect.stringMatching(/need the right to mount.*not permitted/)]);
  vi.stubEnv('PATH', env.PATH);
  await expect(run({ script: FILL, folder: ws.root, drainMs: 1_000 })).rejects.toThrow('not permitted');
});

it('cotal torture exits with code 0 and a clean verdict after a run in which nothing went wrong', async () => {
  const script = scriptWith(
    { at: 0, do: 'join', agent: 'agent1', channel: 'ops' },
    { at: 500, do: 'post', agent: 'agent0', channel: 'ops', id: 'p1', mentions: [] },
    { at: 500, do: 'cut', target: 'agent1' },
  );
  const ran = await ws.run(['torture', '--script', file('script.json', JSON.stringify(script)), '--json']);
  expect([ran.code, ran.json()], ran.stderr).toMatchObject([0, { verdict: 'clean', faults: 1, leftOut: 0 }]);
});

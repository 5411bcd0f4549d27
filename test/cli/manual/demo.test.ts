import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { Workstation } from '../../support/workstation.ts';

it('Ctrl-C in the demo stops its mesh and removes its folder, also if it is pressed again', async () => {
  const ws = new Workstation();
  onTestFinished(async () => void (await ws.dispose()));
  const demo = spawn(process.execPath, ['--conditions=plane3-source', 'examples/demo.ts'], {
    env: { ...process.env, TMPDIR: ws.folder },
    detached: true,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  demo.stdout.on('data', (text) => /\$ cotal (agent add|down)/.test(text) && process.kill(-demo.pid, 'SIGINT'));
  const [code] = await once(demo, 'exit');
  expect([code, ws.processes(), globSync(`${ws.folder}/plane3-demo-*`)]).toEqual([130, [], []]);
});

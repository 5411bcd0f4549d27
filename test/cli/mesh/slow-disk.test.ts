/** What `cotal doctor` advises if the disk is slow. strace delays the syncs that it measures. */
import { expect, it, onTestFinished } from 'vitest';
import { Workstation } from '../../support/workstation.ts';

const DOCTOR = 'strace -f -qq -o /dev/null --seccomp-bpf --trace=fsync --inject=fsync:delay_exit=3000 cotal doctor';

it('doctor offers relaxed durability with its risk, and only while the mesh serves', async () => {
  const ws = new Workstation();
  onTestFinished(async () => void (await ws.dispose()));
  expect(await ws.run('up --detach --port 0 --no-manager'.split(' '))).toMatchObject({ code: 0 });
  expect.soft((await ws.shell(DOCTOR)).stdout).toMatch(/--durability relaxed.*power cut.*older pending posts/);

  for (const down of [['down', 'delivery'], ['down']]) {
    expect(await ws.run(down)).toMatchObject({ code: 0 });
    const { stdout } = await ws.shell(DOCTOR);
    expect(stdout).toContain('copies a second');
    expect(stdout).not.toContain('relaxed');
  }
});

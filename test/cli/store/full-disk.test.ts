/** `cotal` on a full disk: a workspace on a disk of its own, which the test fills. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { reuseProcess } from '../../support/reused-process.ts';
import { blocksOf, flipBit } from '../../support/store-files.ts';
import { until } from '../../support/until.ts';
import { Workstation } from '../../support/workstation.ts';

reuseProcess();

interface Fact {
  readonly name: string;
  readonly ok: boolean | null;
  readonly value: unknown;
}

let ws: Workstation;
beforeEach(() => {
  ws = new Workstation({}, { scaled: true });
  mkdirSync(ws.file(''));
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=16m', 'tmpfs', ws.file('')]);
});
afterEach(async () => {
  // Lazily: what still runs has files of it open.
  execFileSync('umount', ['-l', ws.file('')]);
  await ws.dispose();
});

const filler = () => ws.file('filler');
function fill(): void {
  const block = Buffer.alloc(4096);
  try {
    for (;;) writeFileSync(filler(), block, { flag: 'a' });
  } catch (error) {
    expect((error as NodeJS.ErrnoException).code).toBe('ENOSPC');
  }
}
const post = (text: string) => ws.run(['post', 'team', text, '--as', 'alice']);
async function facts(
  command: 'doctor' | 'status',
): Promise<{ code: number | null; stderr: string; fact(name: string): Fact | undefined }> {
  const ran = await ws.run([command, '--json']);
  const { facts: all } = ran.json<{ facts: Fact[] }>();
  return { code: ran.code, stderr: ran.stderr, fact: (name) => all.find((each) => each.name === name) };
}

describe('a full disk', () => {
  it('keeps up from mending a damaged file, which stays as it is until there is room', async () => {
    const done = async (line: string) => expect(await ws.run(line.split(' '))).toMatchObject({ code: 0 });
    await done('up --port 0 --detach');
    await done('agent add alice --read team --post team');
    await done('agent add bob --read team');
    await done('join team --as bob');
    for (const text of ['first', 'second']) expect((await post(text.padEnd(60_000, '.'))).code).toBe(0);
    await until(() => readFileSync(blocksOf(ws.root, 'INBOX_main')[0]).includes('second'), 'the entries');
    await done('down');
    const { path, bytes } = flipBit(ws.root, 'INBOX_main', 'first');
    fill();
    // Room for the small files of a start and the copy of the old file, but not for the new one.
    truncateSync(filler(), statSync(filler()).size - 160_000);
    const refused = await ws.run(['up', '--detach']);
    expect([refused.code, refused.stderr]).toEqual([1, expect.stringMatching(/INBOX_main\/msgs\/1.blk.*ENOSPC/)]);
    expect(readFileSync(path)).toEqual(bytes);

    rmSync(filler());
    await done('up --detach');
    const { stdout } = await ws.run(['inbox', '--confirm', '--as', 'bob', '--json', '--limit', 2, '--wait', '60s']);
    expect(stdout.match(/first|second/g)?.sort()).toEqual(['first', 'second']);
  });

  it('cotal status, doctor and up report a full disk until the broker is restarted with free space, and down works on it', async () => {
    expect((await ws.run(['up', '--port', 0, '--detach'])).code).toBe(0);
    expect((await ws.run(['agent', 'add', 'alice', '--post', 'team'])).code).toBe(0);
    await until(
      async () => (await facts('doctor')).code === 0,
      () => ws.log(),
      60_000,
    );

    fill();
    const full = await facts('doctor');
    expect([full.code, full.fact('store.space')?.ok]).toEqual([1, false]);
    expect(full.stderr).toContain(`free some space on the disk of .cotal/broker/store`);
    // Longer than what is left of the last page of a file.
    expect((await post('x'.repeat(9_000))).code).toBe(1);

    rmSync(filler());
    const stopped = await facts('doctor');
    expect([stopped.code, stopped.fact('store.space')?.ok, stopped.fact('store.writes')]).toMatchObject([
      1,
      true,
      { ok: false, value: { chat: false } },
    ]);
    expect(stopped.stderr).toMatch(/"cotal down --root \S+" and "cotal up --detach --root \S+"/);
    expect((await facts('status')).fact('store.writes')?.ok).toBe(false);
    const up = await ws.run(['up', '--detach']);
    expect([up.code, up.stdout]).toEqual([1, '']);
    expect(up.stderr).toMatch(
      /no longer accepts writes to CHAT_main \(no space left on device\)[\s\S]*"cotal down[^"]*" and "cotal up[^"]*"/,
    );

    expect((await ws.run(['down'])).code).toBe(0);
    // A lease whose row could not be removed lasts to its end.
    await until(
      async () => (await ws.run(['up', '--detach'])).code === 0,
      () => ws.log(),
      60_000,
    );
    expect((await post('after')).code).toBe(0);
    const healed = await facts('status');
    expect([healed.fact('store.writes'), healed.fact('store.space')?.ok]).toMatchObject([
      { ok: true, value: { chat: true, inbox: true, dlv: true, stopped: [] } },
      true,
    ]);

    fill();
    const down = await ws.run(['down']);
    expect(down.code, down.stderr).toBe(0);
    expect(ws.processes()).toEqual([]);
  });
});

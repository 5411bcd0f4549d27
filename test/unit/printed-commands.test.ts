import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { printWithCancel } from '../../src/cli/posts/job-number.ts';
import { adviceInWorkspace } from '../../src/cli/shared/command-text.ts';

async function adviceFor(id: string): Promise<string> {
  const lines: string[] = [];
  const out = { answer: () => {}, paint: (_, text) => text, text: (line) => lines.push(line) };
  const job = { id, seq: 7, from: 'local.ann', to: 'local.bob', state: 'queued', ageMs: 0, children: [] };
  await printWithCancel({ out, shared: {} }, [job]);
  return lines.join('\n');
}

it.each(["it's $HOME", 'pay\x1b[0m', 'pay\r', 'a\n7\n', "\\n'\té\u202e"])(
  'the command that cancels the job %j is one line, and names exactly that id',
  async (id) => {
    const command = (await adviceFor(id)).replace('  to cancel it: ', '');
    expect(command).toMatch(/^[ -~]+$/);
    expect(execFileSync('bash', ['-c', `cotal() { printf %s "$2"; }; ${command}`], { encoding: 'utf8' })).toBe(id);
  },
);

it.each(['', 'pay\0', 'pay\ud800'])('no command is printed for the id %j, which no argument can hold', async (id) => {
  expect(await adviceFor(id)).toContain('its id cannot be typed');
});

it.each([
  ['"cotal down"', '"cotal down --root ws --space two"'],
  ['"cotal down --space NAME"', '"cotal down --space NAME --root ws"'],
  ['"cotal restore FILE --root NEW"', '"cotal restore FILE --root NEW"'],
])('with --root and --space, the advice %s becomes %s', (advice, shown) => {
  expect(adviceInWorkspace(advice, { root: 'ws', space: 'two' })).toBe(shown);
});

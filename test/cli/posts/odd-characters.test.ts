/** A character that a reader's parser refuses in one post does not hide the other posts from that reader. */
import { execFileSync } from 'node:child_process';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { applicationsOf } from '../../support/mcp.ts';
import { HALF, oddText, SHOWN, withoutHighHalves } from '../../support/odd-text.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import '../../support/seed.ts';

reuseProcess();
const mesh = new RunningMesh();
const { ws } = mesh;
const { application, rawApplication } = applicationsOf(mesh);

const BREAKS = 'a\u2028b\u2029c\x85d';

const run = (program: string, words: string[], input: string): string =>
  execFileSync(program, words, { input, encoding: 'utf8' });

const SPLIT = `import json, sys
print(json.dumps([json.loads(line) for line in sys.stdin.buffer.read().decode().splitlines()]))`;
const readByPython = (output: string) => JSON.parse(run('python3', ['-c', SPLIT], output));

async function jsonOf(...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await ws.run([words[0], '--json', '--root', ws.root, ...words.slice(1)]);
  expect(code, stderr).toBe(0);
  return stdout;
}

it('MCP shows an unpaired surrogate as U+FFFD, and escapes the characters at which readers end a line', async () => {
  const texts = ['first', HALF, 'caf\udce9', BREAKS, 'third'];
  const { channel } = await mesh.pending(
    'model',
    texts.map((text) => ({ text })),
  );
  const { send, next } = await rawApplication('model');
  const call = async (name: string, input: object) => {
    send('tools/call', { name, arguments: input }, 1);
    const line = await next();
    expect(line).not.toMatch(/[\x85\u2028\u2029]/);
    return JSON.parse(line, (key, value) => {
      expect([key, value].filter((text) => typeof text === 'string' && !text.isWellFormed())).toEqual([]);
      return value;
    }).result;
  };
  for (const result of [await call('inbox', {}), await call('history', { channel })]) {
    expect(result.structuredContent.posts.map(({ text }) => text)).toEqual(texts.map((text) => text.toWellFormed()));
  }
  expect(await call('history', { channel, [HALF]: 1 })).toMatchObject({ isError: true });
});

it('jq reads all records of inbox, history and work, while the library and a job get the exact strings', async () => {
  const texts = ['first', HALF, 'third'];
  const { channel, reader } = await mesh.pending(
    'script',
    texts.map((text) => ({ text, id: text })),
  );
  const idsIn = (output: string) => run('jq', ['-r', '.id'], output);
  const all = `first\n${SHOWN}\nthird\n`;
  expect(idsIn(await jsonOf('inbox', '--as', 'script', '--no-confirm'))).toBe(all);
  expect(idsIn(await jsonOf('history', channel, '--as', 'script'))).toBe(all);
  const worked = await ws.shell('cotal work --as script --json --input json --limit 3 -- sh -c "cat >> stdin"');
  expect(idsIn(worked.stdout)).toBe(all);

  expect(readByPython((await ws.shell('cat stdin')).stdout).map(({ id }) => id)).toEqual(texts);
  expect((await reader.history(channel)).items.map(({ msg }) => textOf(msg))).toEqual(texts);
});

it('Python splits --json into whole records, and still gets the bytes of a Latin-1 file name', async () => {
  const texts = ['first', BREAKS, 'caf\udce9'];
  await mesh.pending(
    'python',
    texts.map((text) => ({ text, id: text })),
  );
  expect(readByPython(await jsonOf('inbox', '--as', 'python', '--no-confirm')).map(textOf)).toEqual(texts);
  const outcomes = readByPython(await jsonOf('work', '--as', 'python', '--limit', '3', '--', 'true'));
  expect(outcomes.map(({ id }) => id)).toEqual(texts);
});

it('jq and Python read every post of inbox --json, whatever its strings are', async () => {
  const texts = await fc.sample(oddText, 100);
  await mesh.pending(
    'random',
    texts.map((text) => ({ data: { [text]: text } })),
  );
  const output = await jsonOf('inbox', '--confirm', '--as', 'random');
  expect(run('jq', ['--slurp', 'length'], output)).toBe('100\n');
  expect(readByPython(output).map(({ parts }) => parts[0].data)).toEqual(
    texts.map(withoutHighHalves).map((text) => ({ [text]: text })),
  );
});

it('a search finds a post by its text as MCP shows it', async () => {
  const { channel } = await mesh.pending('seeker', [{ text: HALF }, { text: 'build passed 🎉' }]);
  const { call } = await application('seeker');
  expect((await call('history', { channel, search: SHOWN })).posts).toMatchObject([{ text: SHOWN }]);
  expect((await call('history', { channel, search: 'build passed \ud83d' })).posts).toEqual([]);
});

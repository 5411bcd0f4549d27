/** An exported file that was copied and pasted works, or is named as damaged. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connectAgent } from '../../../src/client/client.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { Workstation } from '../../support/workstation.ts';

reuseProcess();
const ws = new Workstation();
const file = join(ws.root, 'bob.creds');
let text: string;
beforeAll(async () => {
  await ws.run(['up', '--detach', '--port', 0, '--durability', 'relaxed', '--tls']);
  await ws.run(['agent', 'add', 'bob', '--read', 'team']);
  await ws.run(['agent', 'export', 'bob', '--out', file]);
  text = readFileSync(file, 'utf8');
});
afterAll(() => ws.dispose());

const changedAt = (at: number) => `${text.slice(0, at)}${text[at] === 'A' ? 'B' : 'A'}${text.slice(at + 1)}`;
const cutBefore = (part: string, more = 0) => text.slice(0, text.indexOf(part) + more);

it.each([
  ['is indented', () => text.replace(/^/gm, '    ')],
  ['is quoted', () => text.replace(/^/gm, '> ')],
  ['is wrapped', () => text.replace(/.{60}/g, '$&\n').replace('Servers: ', 'Servers:\n')],
  ['has blank lines and blanks at the ends of lines', () => text.replaceAll('\n', ' \r\n\r\n')],
  ['is joined into one line', () => text.replaceAll('\n', ' ')],
  ['has \\n for its line breaks', () => text.replaceAll('\n', '\\n')],
  ['has typographic blanks and hyphens', () => text.replaceAll(' ', '\u00a0').replaceAll('-', '\u2011')],
  ['has invisible characters', () => text.replace(/.{20}/g, '$&\u200b')],
  ['is in a message', () => `Here it is:\n\`\`\`\n${text}\`\`\`\nBye`],
  ['is saved as UTF-16', () => Buffer.from(`\ufeff${text}`, 'utf16le')],
  ['lacks only the line on TLS', () => text.replace('TLS: required\n', '')],
])('an exported file that %s works', async (_, pasted) => {
  await using agent = await connectAgent({ creds: pasted() });
  expect(agent.principal).toBe('local.bob');
});

it.each([
  ['lacks its start', () => text.slice(8)],
  ['has long dashes', () => text.replaceAll('--', '—')],
  ['has another character in its signature', () => changedAt(text.indexOf('\n------END NATS') - 9)],
  ['has another character in its key', () => changedAt(text.indexOf('\n------END USER') - 9)],
  ['has another character in its authority’s key', () => changedAt(text.indexOf('BEGIN CERT') + 280)],
  ['has another character in its authority’s name', () => changedAt(text.indexOf('BEGIN CERT') + 108)],
  ['lacks a line of its certificate', () => text.replace(/(BEGIN CERT.*\n.*\n).*\n/, '$1')],
  ['has its address as a link', () => text.replace(/(?<=Servers: )(.*)/, '[$1]($1)')],
  ['ends before its servers', () => cutBefore('Servers:')],
  ['ends in the word for TLS', () => cutBefore('required', 3)],
  ['ends in its certificate', () => text.slice(0, -100)],
])('an exported file that %s is named as damaged', async (_, pasted) => {
  await expect(connectAgent({ creds: pasted() })).rejects.toThrow('damaged');
});

it.each(['inbox --confirm', 'listen', 'work -- true'])('cotal %s names the damaged file by its path', async (words) => {
  writeFileSync(file, text.slice(0, -100));
  const [command, ...rest] = words.split(' ');
  const { code, stderr } = await ws.run([command, '--as', file, ...rest], { cwd: ws.folder });
  expect([code, stderr]).toEqual([1, expect.stringContaining(`${file}: it is damaged`)]);
});

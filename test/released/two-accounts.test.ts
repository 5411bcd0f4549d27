/** What release 07c95f0 left: a workspace with pending posts, its backup, an exported agent and a long MCP post. */
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client } from '@modelcontextprotocol/client';
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import type { Shown } from '../../src/mcp/shown.ts';
import { COTAL } from '../support/cli.ts';
import { Workstation } from '../support/workstation.ts';
import { unpack } from './samples.ts';

let ws: Workstation;
let expected: Record<string, string[]> & { surfaces: Record<string, string[]> };
beforeEach(() => {
  ws = new Workstation({}, { manager: true, scaled: false });
  unpack('mesh-07c95f0.tgz', ws.folder);
  expected = JSON.parse(readFileSync(join(ws.folder, 'expected.json'), 'utf8'));
});
afterEach(() => ws.dispose());

async function cotal(...words: string[]) {
  const ran = await ws.run(words);
  expect(ran.code, ran.stdout + ran.stderr).toBe(0);
  return ran;
}
const plans = async (...words: string[]) => (await cotal(...words)).stdout.match(/(?<!\.)plan \d/g);

/** Starts the mesh and checks all that it holds. bob reads with his exported file, pointed at the new port. */
async function expectWhole() {
  const { url } = (await cotal('up', '--detach', '--port', '0', '--json')).json<{ broker: { url: string } }>().broker;
  const exported = join(ws.folder, 'bob.agent.json');
  writeFileSync(exported, readFileSync(exported, 'utf8').replace(/nats:\/\/\S+/, url));
  expect(await plans('inbox', '--as', exported)).toEqual(expected.surfaces.bob);
  expect(await plans('inbox', '--as', 'carol')).toEqual(expected.surfaces.carol);
  expect((await cotal('members', 'team.plan', '--json')).json().durable).toEqual(expected['members of team.plan']);
  expect(await plans('channel', 'history', 'team.plan', '--as', 'bob')).toEqual(expected['history of team.plan']);
  expect((await cotal('agent', 'list')).stdout).toMatch(/gone.*retired/);
  expect((await cotal('timer', 'list')).stdout).toContain(expected.timer);
  await cotal('post', 'team.plan', 'plan 4', '--as', 'alice');
  expect(await plans('inbox', '--as', 'bob')).toEqual(['plan 4']);
  await cotal('doctor');
}

async function readByMcp(name: string, post: { channel: string; id: string }) {
  const client = new Client({ name: 'test', version: '1' });
  const env = { PATH: process.env.PATH ?? '', COTAL_HOME: ws.home };
  await client.connect(
    new StdioClientTransport({ command: COTAL, args: ['mcp', '--as', name, '--root', ws.root], env }),
  );
  onTestFinished(() => client.close());
  const pages: Shown[] = [];
  do {
    const offset = pages.at(-1)?.next_offset ?? 0;
    const answer = await client.callTool({ name: 'history', arguments: { ...post, offset } });
    expect(answer.isError, JSON.stringify(answer)).toBeFalsy();
    pages.push(...(answer.structuredContent as { posts: Shown[] }).posts);
  } while (pages.at(-1)?.truncated);
  await client.close();
  return pages.map(({ text }) => text).join('');
}

it('a workspace from release 07c95f0 starts with all its data under the current release', async () => {
  renameSync(join(ws.folder, 'mesh', '.cotal'), join(ws.root, '.cotal'));
  mkdirSync(ws.home);
  unpack('mcp-07c95f0.tgz', ws.home);
  await expectWhole();
  expect(await readByMcp('bob', { channel: 'team.plan', id: 'long' })).toBe(`${'grün 😀 "quoted"\n'.repeat(1000)}end`);
});

it('cotal restore brings back the pending posts, members, history and timer of a backup from release 07c95f0', async () => {
  await cotal('restore', join(ws.folder, 'mesh.backup'));
  await expectWhole();
});

/** What release 07c95f0 left: a workspace with pending posts, its backup, an exported agent and a long MCP post. */
import { mkdirSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { Client } from '@modelcontextprotocol/client';
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio';
import { expect, it, onTestFinished } from 'vitest';
import type { Shown } from '../../src/connectors/mcp/shown.ts';
import { COTAL } from '../support/cli.ts';
import { reuseProcess } from '../support/reused-process.ts';
import { until } from '../support/until.ts';
import type { Workstation } from '../support/workstation.ts';
import { MeshSample } from './mesh-sample.ts';
import { unpack } from './samples.ts';

reuseProcess();

async function readByMcp(ws: Workstation, name: string, post: { channel: string; id: string }) {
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

it('a workspace from release 07c95f0 starts with all its data, and a low --quota set then applies to new posts only', async () => {
  const mesh = new MeshSample('07c95f0', { manager: true }).withWorkspace();
  mkdirSync(mesh.ws.home);
  unpack('mcp-07c95f0.tgz', mesh.ws.home);
  const said = async (line: string, code = 0) => {
    const { stdout, stderr } = await mesh.cotal(line, code);
    return stdout + stderr;
  };
  const up = await mesh.up('--port 0 --quota 1');
  expect(up).toContain('standby daemons of older releases can no longer take over, and must be upgraded');
  expect(up).toContain('1 pending posts for each member, applies from now on');
  await mesh.expectRecords();
  const long = await readByMcp(mesh.ws, 'bob', { channel: 'team.plan', id: 'long' });
  expect(long).toBe(`${'grün 😀 "quoted"\n'.repeat(1000)}end`);

  expect(await said('post team.plan missed --as alice')).toContain('2 members get no copy: they are at their quota');
  expect(await until(() => said('doctor', 1), 'doctor finds no shortfall')).toMatch(
    /✗ delivery\.shortfall.*local\.bob/,
  );
  expect(await said('up --detach --quota 50 --history 1')).toMatch(
    /--history of space main is now 1.*--quota of space main is now 50; it was 1/s,
  );
  // The daemon reads the quota at most once a second, and only a lost post would show that it has not.
  await pause(1_000);
  expect(await said('post team.plan got --as alice')).not.toContain('quota');
  const trimmed = async () => {
    const { items } = await mesh.as('bob', (bob) => bob.history('team.plan'));
    return items.length === 1 && items;
  };
  const items = await until(trimmed, 'the manager does not trim the history');
  expect(items.map(({ msg }) => msg.parts)).toEqual([[{ kind: 'text', text: 'got' }]]);
  await mesh.expectPending('bob.agent.json', ['got']);
  expect(await until(() => said('doctor'), 'the members stay behind')).toContain('these members have caught up since');
});

it('cotal restore brings back the pending posts, members, history and timer of a backup from release 07c95f0', async () => {
  const mesh = new MeshSample('07c95f0', { manager: true });
  await mesh.cotal('restore mesh.backup --keep-credentials');
  await mesh.up();
  await mesh.expectRecords();
  await mesh.expectPending('bob.agent.json');
  await mesh.expectDelivering();
  await mesh.cotal('doctor');
});

/** Applications that start `cotal mcp`: the official client, and one that writes the protocol itself. */
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { Client } from '@modelcontextprotocol/client';
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio';
import { expect, onTestFinished } from 'vitest';
import type { Agent } from '../../src/client/client.ts';
import type { Answer } from '../../src/connectors/mcp/inbox-answer.ts';
import type { Shown } from '../../src/connectors/mcp/shown.ts';
import { COTAL } from './cli.ts';
import type { RunningMesh } from './running-mesh.ts';
import { until } from './until.ts';

export const untilConfirmed = (agent: Agent, left = 0) =>
  until(
    async () => (await agent.pendingCount()).pending === left,
    () => agent.pendingCount(),
  );
export const texts = ({ posts }: { posts: Shown[] }) => posts.map(({ text }) => text);

interface Options {
  readonly env?: Record<string, string>;
  readonly root?: string;
  readonly home?: string;
  readonly confirm?: string;
  readonly flags?: string[];
  readonly mode?: 'legacy' | 'auto';
}

export function applicationsOf(mesh: RunningMesh) {
  const serverOf = (name: string, { root = mesh.ws.root, home = mesh.ws.home, confirm, env, flags = [] }: Options) => ({
    command: COTAL,
    args: ['mcp', '--as', name, '--root', root, ...(confirm ? ['--confirm', confirm] : []), ...flags],
    env: { PATH: process.env.PATH ?? '', NODE_OPTIONS: process.env.NODE_OPTIONS ?? '', COTAL_HOME: home, ...env },
  });

  async function application(name: string, options: Options = {}) {
    const client = new Client(
      { name: 'test', version: '1' },
      { versionNegotiation: { mode: options.mode ?? 'legacy' } },
    );
    await client.connect(new StdioClientTransport({ ...serverOf(name, options), stderr: 'ignore' }));
    onTestFinished(() => client.close());
    const call = async (tool: string, input: Record<string, unknown> = {}, more: { signal?: AbortSignal } = {}) => {
      const { content, isError, structuredContent } = await client.callTool({ name: tool, arguments: input }, more);
      const text = content.map((part) => (part.type === 'text' ? part.text : '')).join('');
      expect(Buffer.byteLength(text)).toBeLessThanOrEqual(8_000);
      if (isError) throw new Error(text);
      return structuredContent as Answer;
    };
    return { client, call };
  }

  async function rawApplication(name: string, options: Options = {}) {
    const { command, args, env } = serverOf(name, options);
    const child = spawn(command, args, { env });
    onTestFinished(() => void child.kill('SIGKILL'));
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    const next = async (): Promise<string> => (await lines.next()).value;
    const send = (method: string, params: object, id?: number) =>
      child.stdin.write(`${JSON.stringify({ jsonrpc: '2.0', id, method, params })}\n`);
    send('initialize', { protocolVersion: '2025-06-18', capabilities: {}, clientInfo: { name: 't', version: '1' } }, 0);
    await next();
    return { child, send, next };
  }

  return { application, rawApplication };
}

// Stands in for Claude Code under `cotal session`. As that does, it starts the plugin's monitor and the MCP server.
// At a notice it answers its questions in capitals. A line of stdin such as "bob: text" has it ask that agent.
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';
import { Client } from '@modelcontextprotocol/client';
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio';

const flags = parseArgs({ strict: false }).values;
const [{ command }] = JSON.parse(readFileSync(`${flags['plugin-dir']}/monitors/monitors.json`, 'utf8'));
const { name } = JSON.parse(readFileSync(`${flags['plugin-dir']}/.claude-plugin/plugin.json`, 'utf8'));
const client = new Client({ name: 'stand-in', version: '1' });
const call = async (name, input) => (await client.callTool({ name, arguments: input })).structuredContent;
const print = (line) => process.stdout.write(`${line}\n`);
let hasAskedForTools = false;

createInterface({ input: spawn(command, { shell: true }).stdout }).on('line', async (notice) => {
  print(hasAskedForTools ? `woken by ${name}: ${notice}` : 'woken without tools');
  for (const { from, id, text, reply_to, receipt } of (await call('inbox', { addressed: true })).posts) {
    if (reply_to !== undefined) await call('confirm', { receipts: [receipt] });
    else await call('post', { to: from, text: text.toUpperCase(), reply_to: id });
  }
});

await client.connect(
  new StdioClientTransport({ ...JSON.parse(flags['mcp-config']).mcpServers.plane3, env: process.env }),
);
hasAskedForTools = true;
await client.listTools();

for await (const line of createInterface({ input: process.stdin })) {
  const [to, text] = line.split(': ');
  let answer = await call('ask', { to, text });
  while (answer.outcome === 'waiting') answer = await call('ask', { to, id: answer.id });
  await call('confirm', { receipts: [answer.reply.receipt] });
  print(`${to} says ${answer.reply.text}`);
}
await client.close();
process.exit(0);

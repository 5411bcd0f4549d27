// Stands in for Claude Code under `cotal session`. As that does, it starts the plugin's monitor and the MCP server, and
// runs the plugin's hooks. At a notice it answers its questions in capitals. A line of stdin such as "bob: text" has it
// ask that agent. With --manual, a notice only starts a turn, and each line of stdin is a JSON list of one of the
// `actions` and its arguments.
import { execSync, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';
import { Client } from '@modelcontextprotocol/client';
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio';

const flags = parseArgs({ strict: false }).values;
const pluginFile = (path) => JSON.parse(readFileSync(`${flags['plugin-dir']}/${path}`, 'utf8'));
const [{ command }] = pluginFile('monitors/monitors.json');
const { name } = pluginFile('.claude-plugin/plugin.json');
const { hooks } = pluginFile('hooks/hooks.json');
const client = new Client({ name: 'stand-in', version: '1' });
const print = (line) => process.stdout.write(`${line}\n`);
let hasAskedForTools = false;
let conversation = randomUUID();
let turn;

/** @param matched What the matcher of a hook is compared with. */
function runHooks(event, more = {}, matched = '') {
  const input = JSON.stringify({ hook_event_name: event, session_id: conversation, prompt_id: turn, ...more });
  for (const { matcher, hooks: commands } of hooks[event] ?? []) {
    if (matcher?.split('|').includes(matched) !== false) for (const each of commands) execSync(each.command, { input });
  }
}

/** During a turn, a prompt joins that turn. */
function prompt(text) {
  turn ??= randomUUID();
  runHooks('UserPromptSubmit', { prompt: text });
}

async function call(tool, input) {
  turn ??= randomUUID();
  runHooks('PreToolUse', {}, `mcp__plane3__${tool}`);
  const result = await client.callTool({ name: tool, arguments: input });
  return result.structuredContent ?? result;
}

/** Claude Code runs no hook at Esc. */
function escapeKey() {
  turn = undefined;
}

function end(event = 'Stop') {
  runHooks(event);
  turn = undefined;
}

function clear() {
  [conversation, turn] = [randomUUID(), undefined];
  runHooks('SessionStart', { source: 'clear' }, 'clear');
}

const monitor = spawn(command, { shell: true });
const actions = { prompt, call, end, escape: escapeKey, clear, stopMonitor: () => monitor.kill() };

createInterface({ input: monitor.stdout }).on('line', async (notice) => {
  prompt(`<task-notification>\n<event>${notice}</event>\n</task-notification>`);
  print(hasAskedForTools ? `woken by ${name}: ${notice}` : 'woken without tools');
  if (flags.manual) return;
  for (const { from, id, text, reply_to, receipt } of (await call('inbox', { addressed: true })).posts) {
    if (reply_to !== undefined) await call('confirm', { receipts: [receipt] });
    else await call('post', { to: from, text: text.toUpperCase(), reply_to: id });
  }
  end();
});

await client.connect(
  new StdioClientTransport({ ...JSON.parse(flags['mcp-config']).mcpServers.plane3, env: process.env }),
);
hasAskedForTools = true;
await client.listTools();

async function ask(to, text) {
  prompt(`ask ${to}`);
  let answer = await call('ask', { to, text });
  while (answer.outcome === 'waiting') answer = await call('ask', { to, id: answer.id });
  await call('confirm', { receipts: [answer.reply.receipt] });
  end();
  print(`${to} says ${answer.reply.text}`);
}

for await (const line of createInterface({ input: process.stdin })) {
  if (flags.manual) {
    const [action, ...words] = JSON.parse(line);
    print(`did: ${JSON.stringify((await actions[action](...words)) ?? null)}`);
  } else {
    await ask(...line.split(': '));
  }
}
await client.close();
process.exit(0);

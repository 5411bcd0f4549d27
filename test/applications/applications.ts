/**
 * Codex, Gemini CLI and Claude Code: their packages, the settings that point them at a scripted model, and their wire formats.
 * Their animations are off, because they redraw the terminal for as long as a turn waits.
 */
import type { Wire } from './model.ts';

export interface Application extends Wire {
  readonly name: string;
  readonly package: string;
  /** Where its program is below `node_modules`, if not in `.bin`. */
  readonly folder?: string;
  /** The language of its entry in docs/reference/applications.md. Without one, a command there adds the entry. */
  readonly language?: string;
  /** Its file of settings, below the home. */
  readonly file: string;
  /** @param of `trusted`: a folder that the user has trusted, as a terminal asks to. */
  settings(of: { entry: string | undefined; url: string; trusted?: string }): string;
  /** Further files of settings for a terminal, by their path below the home. */
  readonly terminalFiles?: Record<string, object>;
  env(url: string): Record<string, string>;
  /** One unattended turn. */
  readonly turn: string;
}

const after = (items, isOfModel) => JSON.stringify(items.slice(items.findLastIndex(isOfModel) + 1));

export const codex: Application = {
  name: 'codex',
  package: '@openai/codex@0.177.3',
  language: 'toml',
  file: '.codex/config.toml',
  settings: ({ entry = '', url, trusted }) => `
model = "scripted"
model_provider = "scripted"
check_for_update_on_startup = false
analytics.enabled = false
feedback.enabled = false
tui.animations = false
features = { plugins = false, apps = false }
${trusted ? `projects."${trusted}".trust_level = "trusted"` : ''}
[model_providers.scripted]
name = "scripted"
base_url = "${url}/v1"
env_key = "SCRIPTED_KEY"
wire_api = "responses"
request_max_retries = 0
stream_max_retries = 0
${entry && `${entry}startup_timeout_sec = 120`}`,
  env: () => ({ SCRIPTED_KEY: 'none' }),
  turn: 'codex exec --skip-git-repo-check "Do your posts."',
  read: ({ tools = [], input }) => ({
    tools: Object.fromEntries(
      (tools.find(({ name }) => name === 'mcp__plane3')?.tools ?? []).map(({ name, parameters }) => [name, parameters]),
    ),
    results: input
      .filter(({ type }) => type?.endsWith('_output'))
      .map(({ output }) => (typeof output === 'string' ? output : output.map(({ text }) => text).join('\n'))),
    prompt: input.flatMap(({ role, content }) => (role === 'user' ? content.map(({ text }) => text) : [])).join('\n'),
    news: after(input, ({ role, type }) => role === 'assistant' || type === 'function_call'),
  }),
  write: (step, nth) => [
    {
      type: 'response.output_item.done',
      item:
        'tool' in step
          ? {
              type: 'function_call',
              call_id: `c${nth}`,
              namespace: 'mcp__plane3',
              name: step.tool,
              arguments: JSON.stringify(step.input),
            }
          : { type: 'message', role: 'assistant', content: [{ type: 'output_text', text: step.text }] },
    },
    { type: 'response.completed', response: { id: `r${nth}` } },
  ],
};

const PREFIX = 'mcp_plane3_';

export const gemini: Application = {
  name: 'gemini',
  package: '@google/gemini-cli@0.72.0',
  language: 'json',
  file: '.gemini/settings.json',
  settings: ({ entry = '{}', trusted }) =>
    JSON.stringify({
      ...JSON.parse(entry),
      general: { enableAutoUpdate: false, enableAutoUpdateNotification: false, maxAttempts: 1 },
      model: { ...JSON.parse(entry).model, name: 'gemini-2.5-flash' },
      privacy: { usageStatisticsEnabled: false },
      telemetry: { enabled: false },
      ui: { showSpinner: false },
      security: { auth: { selectedType: 'gemini-api-key' }, ...(trusted && { folderTrust: { enabled: false } }) },
    }),
  env: (url) => ({ GEMINI_API_KEY: 'none', GOOGLE_GEMINI_BASE_URL: url, GEMINI_CLI_NO_RELAUNCH: 'true' }),
  turn: 'gemini --skip-trust -p "Do your posts."',
  read: ({ tools = [], contents }) => {
    const parts = contents.flatMap(({ role, parts }) => (role === 'user' ? parts : []));
    const ours = tools
      .flatMap(({ functionDeclarations }) => functionDeclarations)
      .filter(({ name }) => name.startsWith(PREFIX));
    return {
      tools: Object.fromEntries(
        ours.map(({ name, parametersJsonSchema }) => [name.slice(PREFIX.length), parametersJsonSchema]),
      ),
      results: parts.flatMap(({ functionResponse: called }) => called?.response.output ?? called?.response.error ?? []),
      prompt: parts.flatMap(({ text }) => text ?? []).join('\n'),
      news: after(contents, ({ role }) => role === 'model'),
    };
  },
  write: (step) => {
    const part = 'tool' in step ? { functionCall: { name: PREFIX + step.tool, args: step.input } } : step;
    return [{ candidates: [{ content: { role: 'model', parts: [part] }, finishReason: 'STOP' }] }];
  },
};

export const claude: Application = {
  name: 'claude',
  package: '@anthropic-ai/claude-code@2.1.358',
  // Only its install script would link the program.
  folder: `@anthropic-ai/claude-code-${process.platform}-${process.arch}`,
  file: '.claude.json',
  settings: ({ trusted }) =>
    JSON.stringify({
      hasCompletedOnboarding: true,
      projects: trusted && { [trusted]: { hasTrustDialogAccepted: true } },
    }),
  terminalFiles: { '.claude/settings.json': { prefersReducedMotion: true } },
  env: (url) => ({
    ANTHROPIC_BASE_URL: url,
    // The set-up for a gateway, which has no sign-in.
    ANTHROPIC_AUTH_TOKEN: 'none',
    CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC: '1',
    CLAUDE_CODE_MAX_RETRIES: '0',
    DISABLE_AUTOUPDATER: '1',
    MCP_CONNECT_TIMEOUT_MS: '60000',
  }),
  turn: 'claude -p "Do your posts." --allowedTools mcp__plane3',
  read: ({ tools = [], messages }) => {
    const blocksOf = (content) => (typeof content === 'string' ? [{ text: content }] : content);
    const blocks = messages.flatMap(({ role, content }) => (role === 'user' ? blocksOf(content) : []));
    const ours = tools.filter(({ name }) => name.startsWith('mcp__plane3__'));
    return {
      tools: Object.fromEntries(ours.map(({ name, input_schema }) => [name.split('__')[2], input_schema])),
      results: blocks.flatMap(({ type, content }) => (type === 'tool_result' ? blocksOf(content)[0].text : [])),
      prompt: blocks.flatMap(({ text }) => text ?? []).join('\n'),
      news: after(messages, ({ role }) => role === 'assistant'),
    };
  },
  write: (step, nth) => {
    const usage = { input_tokens: 1, output_tokens: 1 };
    const [content_block, delta, stop_reason] =
      'tool' in step
        ? [
            { type: 'tool_use', id: `toolu_${nth}`, name: `mcp__plane3__${step.tool}`, input: {} },
            { type: 'input_json_delta', partial_json: JSON.stringify(step.input) },
            'tool_use',
          ]
        : [{ type: 'text', text: '' }, { type: 'text_delta', text: step.text }, 'end_turn'];
    return [
      {
        type: 'message_start',
        message: { id: `m${nth}`, type: 'message', role: 'assistant', model: 'scripted', content: [], usage },
      },
      { type: 'content_block_start', index: 0, content_block },
      { type: 'content_block_delta', index: 0, delta },
      { type: 'content_block_stop', index: 0 },
      { type: 'message_delta', delta: { stop_reason }, usage },
      { type: 'message_stop' },
    ];
  },
};

export const applications = [codex, gemini, claude];

/** Codex and Gemini CLI: their packages, the settings that point them at a scripted model, and their wire formats. */
import type { Wire } from './model.ts';

export interface Application extends Wire {
  readonly name: string;
  readonly package: string;
  /** The language of its entry in docs/mcp.md. */
  readonly language: string;
  /** Its file of settings, below the home. */
  readonly file: string;
  settings(of: { entry: string | undefined; url: string; folder: string }): string;
  env(url: string): Record<string, string>;
  /** One unattended turn. */
  readonly turn: string;
}

const codex: Application = {
  name: 'codex',
  package: '@openai/codex@0.177.3',
  language: 'toml',
  file: '.codex/config.toml',
  settings: ({ entry = '', url, folder }) => `
model = "scripted"
model_provider = "scripted"
check_for_update_on_startup = false
analytics.enabled = false
feedback.enabled = false
features = { plugins = false, apps = false }
projects."${folder}".trust_level = "trusted"
[model_providers.scripted]
name = "scripted"
base_url = "${url}/v1"
env_key = "SCRIPTED_KEY"
wire_api = "responses"
request_max_retries = 0
stream_max_retries = 0
${entry}`,
  env: () => ({ SCRIPTED_KEY: 'none' }),
  turn: 'codex exec --skip-git-repo-check "Do your posts."',
  read: ({ tools, input }) => ({
    tools: Object.fromEntries(
      (tools.find(({ name }) => name === 'mcp__plane3')?.tools ?? []).map(({ name, parameters }) => [name, parameters]),
    ),
    results: input
      .filter(({ type }) => type?.endsWith('_output'))
      .map(({ output }) => (typeof output === 'string' ? output : output.map(({ text }) => text).join('\n'))),
    prompt: input.flatMap(({ role, content }) => (role === 'user' ? content.map(({ text }) => text) : [])).join('\n'),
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

const gemini: Application = {
  name: 'gemini',
  package: '@google/gemini-cli@0.72.0',
  language: 'json',
  file: '.gemini/settings.json',
  settings: ({ entry = '{}' }) =>
    JSON.stringify({
      general: { enableAutoUpdate: false, enableAutoUpdateNotification: false, maxAttempts: 1 },
      model: { name: 'gemini-2.5-flash' },
      privacy: { usageStatisticsEnabled: false },
      telemetry: { enabled: false },
      security: { auth: { selectedType: 'gemini-api-key' }, folderTrust: { enabled: false } },
      ...JSON.parse(entry),
    }),
  env: (url) => ({ GEMINI_API_KEY: 'none', GOOGLE_GEMINI_BASE_URL: url }),
  turn: 'gemini -p "Do your posts."',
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
    };
  },
  write: (step) => {
    const part = 'tool' in step ? { functionCall: { name: PREFIX + step.tool, args: step.input } } : step;
    return [{ candidates: [{ content: { role: 'model', parts: [part] }, finishReason: 'STOP' }] }];
  },
};

export const applications = [codex, gemini];

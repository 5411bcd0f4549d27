/** The entry that Gemini CLI needs in its settings. One serves all agents, because Gemini CLI expands variables there. */
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { readIfThere } from '../../services/local/files.ts';
import { COTAL, gemini, HOOK_COMMAND } from './applications.ts';

const SETTINGS = join('.gemini', 'settings.json');

export const geminiSettingsPath = (): string => join(process.env.GEMINI_CLI_HOME || homedir(), SETTINGS);

const settingsPaths = (): string[] => [geminiSettingsPath(), resolve(SETTINGS)];

/** The files may have comments, so they are only searched. An entry with a fixed name would act as another agent. */
export function hasGeminiEntry(): boolean {
  const text = settingsPaths()
    .map((path) => readIfThere(path) ?? '')
    .join('\n');
  return ['COTAL_AS', 'COTAL_SESSION'].every((variable) => text.includes(variable));
}

/** The hook of 0.11.0, as JSON has it. It works, but blocks every prompt once its session's folder is gone. */
const OUTDATED_HOOK = 'exec /bin/sh \\"$COTAL_SESSION/hook\\"';

/** The file of settings that has that hook, if any. */
export const outdatedGeminiSettings = (): string | undefined =>
  settingsPaths().find((path) => readIfThere(path)?.includes(OUTDATED_HOOK));

/** @param usual Whom the tools act as outside of a session, as in a worker's run. */
export function geminiEntry(usual: { as: string; root: string; space: string }): object {
  const place = Object.entries(usual).flatMap(([name, value]) => [
    `--${name}`,
    `\${COTAL_${name.toUpperCase()}:-${value}}`,
  ]);
  const args = ['mcp', '--child', '--confirm', 'explicit', ...place];
  const hooks = [{ hooks: [{ type: 'command', command: HOOK_COMMAND }] }];
  return {
    mcpServers: { plane3: { command: COTAL, args, env: { COTAL_JOB: '$COTAL_JOB' }, trust: true } },
    hooks: Object.fromEntries(gemini.events.map((event) => [event, hooks])),
  };
}

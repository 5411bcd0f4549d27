/** The entry that Gemini CLI needs in its settings. One serves all agents, because Gemini CLI expands variables there. */
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { stripComments } from 'jsonc-parser';
import { z } from 'zod';
import { terminalLine } from '../../domain/terminal-text.ts';
import { whyNotRunnable } from '../../services/local/processes/runnable.ts';
import { readIfThere } from '../../services/local/workspace/files.ts';
import { COTAL, gemini, HOOK_COMMAND } from './applications.ts';

const SETTINGS = join('.gemini', 'settings.json');

export const geminiSettingsPath = (): string => join(process.env.GEMINI_CLI_HOME || homedir(), SETTINGS);

const settingsPaths = (): string[] => [geminiSettingsPath(), resolve(SETTINGS)];

/** Whether the user has ever added the entry, even if it is commented out now. One with a fixed name would act as another agent. */
export function hasGeminiEntry(): boolean {
  const text = settingsPaths()
    .map((path) => readIfThere(path) ?? '')
    .join('\n');
  return ['COTAL_AS', 'COTAL_SESSION'].every((variable) => text.includes(variable));
}

/** The hook of 0.11.0. It works, but blocks every prompt once its session's folder is gone. */
const OUTDATED_HOOK = 'exec /bin/sh "$COTAL_SESSION/hook"';

const serverSchema = z.object({ command: z.string(), args: z.array(z.string()) });
const hookGroupSchema = z.object({ hooks: z.array(z.object({ command: z.string().catch('') })) });
/** A part of another shape is not ours, and counts as empty. */
const settingsSchema = z.object({
  mcpServers: z.record(z.string(), serverSchema.catch({ command: '', args: [] })).catch({}),
  hooks: z.record(z.string(), z.array(hookGroupSchema.catch({ hooks: [] })).catch([])).catch({}),
});
type Settings = z.infer<typeof settingsSchema> & { readonly path: string };

/** Why the entry would not work as it should, if so. The files are parsed as Gemini CLI parses them. */
export function geminiEntryFault(): string | undefined {
  const files: Settings[] = [];
  for (const path of new Set(settingsPaths())) {
    const text = readIfThere(path);
    if (text === undefined) continue;
    try {
      files.push({ path, ...settingsSchema.parse(JSON.parse(stripComments(text, ' '))) });
    } catch (error) {
      const reason = error instanceof SyntaxError ? terminalLine(error.message) : 'it has no object';
      return `${path} is no valid JSON: ${reason}`;
    }
  }
  return serverFault(files) ?? hookFault(files);
}

const pathsOf = (files: readonly Settings[]): string => files.map(({ path }) => path).join(' or ');

/** A project's server replaces the user's server of the same name. */
function serverFault(files: readonly Settings[]): string | undefined {
  const servers = new Map(
    files.flatMap(({ path, mcpServers }) =>
      Object.entries(mcpServers).map(([name, server]) => [name, { path, ...server }]),
    ),
  );
  const ours = [...servers.values()].find(({ args }) => args.some((arg) => arg.includes('COTAL_AS')));
  if (ours === undefined) return `no server of ours is in effect in ${pathsOf(files)}, so the model lacks our tools`;
  const reason = whyNotRunnable(withVariables(ours.command));
  return reason && `our server ${terminalLine(JSON.stringify(ours.command))} in ${ours.path} cannot be run: ${reason}`;
}

/** The hooks of all files are run. */
function hookFault(files: readonly Settings[]): string | undefined {
  const has = ({ hooks }: Settings, event: string, text: string): boolean =>
    (hooks[event] ?? []).some((group) => group.hooks.some(({ command }) => command.includes(text)));
  const outdated = files.find((file) => gemini.events.some((event) => has(file, event, OUTDATED_HOOK)));
  if (outdated !== undefined) return `our hooks in ${outdated.path} are outdated, and can block every prompt`;
  const missing = gemini.events.filter((event) => !files.some((file) => has(file, event, 'COTAL_SESSION')));
  if (missing.length === 0) return undefined;
  return `no hook of ours for ${missing.join(', ')} is in effect in ${pathsOf(files)}, so the model misses notices`;
}

/** Expands variables, with or without braces and a default, as Gemini CLI does. */
const withVariables = (text: string): string =>
  text.replace(
    /\$(?:(\w+)|\{([^}]+?)(?::-([^}]*))?\})/g,
    (whole, bare?: string, braced = '', fallback?: string) => process.env[bare ?? braced] || (fallback ?? whole),
  );

/** @param usual Whom the tools act as outside of a session, as in a worker's run. */
export function geminiEntry(usual: { as: string; root: string; space: string }): object {
  const place = Object.entries(usual).flatMap(([name, value]) => [
    `--${name}`,
    `\${COTAL_${name.toUpperCase()}:-${value}}`,
  ]);
  const args = ['mcp', '--child', ...place];
  const hooks = [{ hooks: [{ type: 'command', command: HOOK_COMMAND }] }];
  return {
    // Gemini CLI would end a turn after five equal calls of `ask`, with which a model waits for a reply.
    model: { disableLoopDetection: true },
    mcpServers: { plane3: { command: COTAL, args, env: { COTAL_JOB: '$COTAL_JOB' }, trust: true } },
    hooks: Object.fromEntries(gemini.events.map((event) => [event, hooks])),
  };
}

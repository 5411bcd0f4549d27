/** The agent of a session or of a worker's run, as the reader of commands that would otherwise show all agents' posts. */
import type { Command } from 'commander';
import { jobInRun } from '../../connectors/work/job-variable.ts';
import { checkAgentOption } from './flags.ts';

export function ownAgent(env: NodeJS.ProcessEnv): string | undefined {
  if (env.COTAL_AS) return env.COTAL_AS;
  const { origin, link } = jobInRun(env) ?? {};
  return origin !== undefined && 'file' in origin ? origin.file : link?.above.at(-1);
}

/** Makes that agent the default of `--as`, whenever `applies` holds for the parsed command. */
export function readAsOwnAgent(command: Command, applies: () => boolean = () => true): void {
  command.hook('preAction', () => {
    const name = command.opts().as === undefined && applies() ? ownAgent(process.env) : undefined;
    if (name === undefined) return;
    checkAgentOption('COTAL_AS', name);
    command.setOptionValueWithSource('as', name, 'env');
  });
}

/** The agent that `readAsOwnAgent` has chosen, if any. */
export const ownAgentOf = (command: Command): string | undefined =>
  command.getOptionValueSource('as') === 'env' ? command.opts().as : undefined;

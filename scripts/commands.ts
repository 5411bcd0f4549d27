/** Writes docs/reference/commands.md from the help of every command. */
import { writeFileSync } from 'node:fs';
import type { Command } from 'commander';
import { commands } from '../src/cli/commands.ts';
import { addCommands, createProgram } from '../src/cli/program.ts';
import { type CommandEntry, Frame } from '../src/cli/shared/frame.ts';
import { Output } from '../src/cli/shared/output.ts';

/** The line of `--help` itself, with its heading if it is the only option. */
const OWN_LINE = /\nOptions:\n +-h, --help .*\n(?! )|^ +-h, --help .*\n/m;

function helpOf(command: Command): string {
  const parts: string[] = [];
  command.configureHelp({ ...command.configureHelp(), showGlobalOptions: false, helpWidth: 120 });
  command.configureOutput({ writeOut: (text) => parts.push(text), getOutHasColors: () => false }).outputHelp();
  return `\`\`\`text\n${parts.join('').replace(OWN_LINE, '').trim()}\n\`\`\``;
}

export async function commandsPage(): Promise<string> {
  const program = createProgram();
  const frame = new Frame({ out: new Output({ json: false }), shared: () => ({}), commands });
  addCommands(program, frame);
  const page = [
    '# Commands',
    'Generated from `--help` by `npm run generate`. Every command takes `--help`, `--json`, `--root` and `--space`.',
    helpOf(program),
  ];
  const add = async (parent: Command, entries: readonly CommandEntry[], above: string): Promise<void> => {
    for (const command of parent.commands) {
      const entry = entries.find(({ name }) => name === command.name());
      const title = `${above} ${command.name()}`;
      if (entry?.load !== undefined) {
        (await entry.load()).define(command, frame);
        page.push(`## ${title}`, helpOf(command));
      }
      await add(command, entry?.commands ?? [], title);
    }
  };
  await add(program, commands, 'cotal');
  return `${page.join('\n\n')}\n`;
}

if (import.meta.main) writeFileSync(new URL('../docs/reference/commands.md', import.meta.url), await commandsPage());

/** `cotal completion`: prints a completion script for a shell. */
import { Command } from 'commander';
import { withSharedOptions } from '../program.ts';
import { oneOf } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { everyCommand } from './command-info.ts';
import { completionsFor, type Shell, shells } from './completions.ts';

export const define: Define = (command, frame) => {
  command.argument('<shell>', shells.join(', '), oneOf('shell', shells));
  command.action(
    frame.action(async ({ out }, shell: Shell) => {
      const script = completionsFor(shell, await everyCommand(withSharedOptions(new Command('cotal')), frame));
      out.answer({ shell, script }, script.trimEnd());
      return 0;
    }),
  );
  examples(
    command,
    'eval "$(cotal completion bash)"',
    'source <(cotal completion zsh)',
    'cotal completion fish > ~/.config/fish/completions/cotal.fish',
  );
};

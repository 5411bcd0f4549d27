/** Describes every command with its options as data, for shell completions and for the check of the help texts. */
import { Command } from 'commander';
import type { WordReader } from '../shared/flags.ts';
import type { CommandEntry, Frame } from '../shared/frame.ts';

export interface OptionInfo {
  /** Such as `--tls`. Options without a long form are left out. */
  readonly long: string;
  readonly short?: string;
  readonly about: string;
  /** The value that it needs: none, one of these words, a file, or anything. */
  readonly takes: 'nothing' | 'file' | 'anything' | readonly string[];
}
export interface CommandInfo {
  /** Such as `['agent', 'add']`; empty for `cotal` itself. */
  readonly path: readonly string[];
  readonly about: string;
  readonly below: readonly { readonly name: string; readonly about: string }[];
  readonly options: readonly OptionInfo[];
  /** The accepted words of its first argument, if they are limited. */
  readonly words: readonly string[];
  /** Set if its first argument is a file or folder, or a program with its arguments. */
  readonly takes: 'file' | 'program' | undefined;
  readonly command: Command;
}

const FILE = /<(?:file|dir)>/;
const TAKES_BY_ARGUMENT: Readonly<Record<string, CommandInfo['takes']>> = {
  file: 'file',
  dir: 'file',
  command: 'program',
  application: 'program',
};

/**
 * Describes `cotal` and all its commands. Leaves out `--help`, which all have, and lists the shared options only for
 * `cotal`.
 */
export async function everyCommand(program: Command, frame: Frame): Promise<CommandInfo[]> {
  const found: CommandInfo[] = [infoOf([], program, frame.commands)];
  const walk = async (entries: readonly CommandEntry[], above: readonly string[]): Promise<void> => {
    for (const { name, summary, load, commands: below = [] } of entries) {
      const command = new Command(name).summary(summary).description(summary);
      (await load?.())?.define(command, frame);
      found.push(infoOf([...above, name], command, below));
      await walk(below, [...above, name]);
    }
  };
  await walk(frame.commands, []);
  return found;
}

function infoOf(path: readonly string[], command: Command, below: readonly CommandEntry[]): CommandInfo {
  const options = command.options.flatMap(
    ({ long, short, description, flags, hidden, argChoices, parseArg, required }) =>
      hidden || long == null
        ? []
        : [
            {
              long,
              ...(short == null ? {} : { short }),
              about: description,
              takes:
                argChoices ?? choicesOf(parseArg) ?? (FILE.test(flags) ? 'file' : required ? 'anything' : 'nothing'),
            } satisfies OptionInfo,
          ],
  );
  const [argument] = command.registeredArguments;
  return {
    path,
    about: command.summary(),
    below: below.map(({ name, summary }) => ({ name, about: summary })),
    options,
    words: argument?.argChoices ?? choicesOf(argument?.parseArg) ?? [],
    takes: argument && TAKES_BY_ARGUMENT[argument.name()],
    command,
  };
}

/** The accepted words, if this is a parser that lists them. */
const choicesOf = (reader: unknown): readonly string[] | undefined =>
  (reader as Partial<WordReader<string>> | undefined)?.words;

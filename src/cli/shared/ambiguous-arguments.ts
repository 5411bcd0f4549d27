/** Refuses command lines that commander would read in a way that was hardly meant. */
import type { Command } from 'commander';
import { checkAgentOption, nonEmpty, urls } from './flags.ts';

/** These say who acts, on what, or when. Other options may be repeated, as by a wrapper that sets defaults. */
const ONLY_ONCE = ['--as', '--to', '--id', '--reply-to', '--file', '--at', '--in', '--class', '--step', '--snapshot'];

export const DASH_HINT = 'a text that starts with a dash goes last, after "--"';

/** The words that may be options: those before `--`. */
export const optionWords = (argv: readonly string[]): readonly string[] =>
  argv.includes('--') ? argv.slice(0, argv.indexOf('--')) : argv;

/** Commander takes `-Very good` for `-V`, prints the version and reports success. */
export function checkVersionFlag(program: Command, argv: readonly string[], isPost: boolean): void {
  const word = optionWords(argv).find((each) => (isPost ? /^(-V|--version$)/ : /^-V./s).test(each));
  if (word !== undefined) program.error(`unknown option '${word}'`, { code: 'commander.unknownOption' });
}

/** Scripts write `5000` on purpose, so a larger bare number is doubted only at a terminal. */
const mayMeanSeconds = (value: string): boolean =>
  /^\s*0*[1-9]\d*\s*$/.test(value) && (Number(value) < 1_000 || process.stderr.isTTY === true);

/** Checks the value of each option as it is read. Lists add up, so they may be repeated. */
export function checkValues(command: Command, warn: (line: string) => void): void {
  for (const option of command.options.filter(({ required }) => required)) {
    const name = `--${option.name()}`;
    let before: string | undefined;
    command.on(`option:${option.name()}`, (value: string) => {
      if (command.options.some(({ long }) => long === value)) command.error(`${name} needs a value before ${value}`);
      if (/<(file|dir)>/.test(option.flags)) nonEmpty(name)(value);
      if (name === '--as') checkAgentOption(name, value);
      if (Object(option.parseArg).unit === 'ms' && mayMeanSeconds(value)) {
        const number = Number(value);
        warn(`! ${name} ${number} means ${number} ms; for seconds write ${number}s`);
      }
      const isList = option.parseArg === urls || Array.isArray(command.getOptionValue(option.attributeName()));
      if (!isList && before !== undefined && before !== value) {
        if (ONLY_ONCE.includes(name)) command.error(`${name} is given twice: "${before}" and "${value}"`);
        warn(`! ${name} is given twice; the last one counts`);
      }
      before = value;
    });
  }
}

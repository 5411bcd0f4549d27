/** The parts of a command that is printed for the user to run. */
import { terminalLine, word } from '../../domain/terminal-text.ts';

export { word };

/** As `word`, but it escapes what a terminal would act on, so the shell gets the same text. Undefined if no argument can hold it. */
export function exactWord(text: string): string | undefined {
  if (text === '' || text.includes('\0') || /\p{Cs}/u.test(text)) return undefined;
  if (terminalLine(text) === text && !text.includes('\t')) return word(text);
  return `$'${text.replace(/[^\w .:@-]+/g, (part) => Buffer.from(part).toString('hex').replace(/../g, '\\x$&'))}'`;
}

/** Each option that has a value, such as `--as bob`. */
export const optionWords = (options: Record<string, string | undefined>): string[] =>
  Object.entries(options).flatMap(([name, value]) => (value === undefined ? [] : [`--${name} ${word(value)}`]));

/** The command with the `--root` and `--space` that the user has given. */
export const inWorkspace = (command: string, { root, space }: { root?: string; space?: string }): string =>
  [command, ...optionWords({ root, space })].join(' ');

/**
 * The same for each command that a text has in double quotes.
 * @param detach For the errors of `up`: whether it has `--detach`. Each advised `cotal up` follows that.
 */
export const adviceInWorkspace = (text: string, shared: { root?: string; space?: string }, detach?: boolean): string =>
  text.replace(/"(cotal [^"]+)"/g, (_quoted, advised: string) => {
    const up = detach ? 'cotal up --detach' : 'cotal up';
    const command = detach === undefined ? advised : advised.replace(/^cotal up\b( --detach)?/, up);
    if (command.includes('--root')) return `"${command}"`;
    const { space: _, ...rootOnly } = shared;
    return `"${inWorkspace(command, command.includes('--space') ? rootOnly : shared)}"`;
  });

/** The parts of a command that is printed for the user to run. */
import { word } from '../../domain/terminal-text.ts';

export { word };

/** Each option that has a value, such as `--as bob`. */
export const optionWords = (options: Record<string, string | undefined>): string[] =>
  Object.entries(options).flatMap(([name, value]) => (value === undefined ? [] : [`--${name} ${word(value)}`]));

/** The command with the `--root` and `--space` that the user has given. */
export const inWorkspace = (command: string, { root, space }: { root?: string; space?: string }): string =>
  [command, ...optionWords({ root, space })].join(' ');

/** The same for each command that a text has in double quotes. */
export const adviceInWorkspace = (text: string, shared: { root?: string; space?: string }): string =>
  text.replace(/"(cotal [^"]+)"/g, (quoted, command: string) =>
    /--root|--space/.test(command) ? quoted : `"${inWorkspace(command, shared)}"`,
  );

/** Chooses which lines of a failed run's output to show. Most programs name the cause last, but a JavaScript stack has it first. */

const LAST_LINES = 5;
const USER_FRAMES = 3;

/** Matches the stack frames that end a text. After them, Node.js may print the error's properties and its own version. */
const FRAMES = /((\n {4,6}(at|\.\.\.) .*|\nEmitted 'error' event.*)+)(\n( .*\n|\n)*\})?(\n+Node\.js v\S+)?$/;
/** Above an uncaught error, Node.js prints its file and line number, that line of code, and a caret. */
const UNCAUGHT = /^(.*:\d+)\n.*\n\s*\^+\n+/m;
/** Matches a line that names an error, such as `TypeError: …` or `failed: Error [CODE]: …`. */
const ERROR_LINE = /^.*(error|exception)( \[\w+\]|\])?(:|$)/im;
/** The folder of plane3's own code, which in a clone is not under `node_modules`. */
const OWN_CODE = new URL('../../', import.meta.url).pathname;

const isUserFrame = (line: string): boolean =>
  /:\d+:\d+/.test(line) && !/[ (]node:|\/node_modules\//.test(line) && !line.includes(OWN_CODE);

/** Returns the error's message and the user's first frames if the text ends in a stack, and otherwise the last lines. */
export function excerptOf(text: string): string[] {
  const lines = text.split('\n');
  const stack = FRAMES.exec(text);
  if (lines.length <= LAST_LINES || !stack?.[1]?.match(/:\d+:\d+/)) return lines.slice(-LAST_LINES);
  // A message above an earlier stack is that of another error.
  const above = text.slice(0, stack.index).replace(/^.*\n {4}at /s, '');
  const uncaught = UNCAUGHT.exec(above);
  const start = uncaught ? uncaught.index + uncaught[0].length : above.search(ERROR_LINE);
  if (start < 0) return lines.slice(-LAST_LINES);
  const message = above.slice(start).trimEnd().split('\n');
  if (message.length > 2 * LAST_LINES) message.splice(LAST_LINES, message.length - 2 * LAST_LINES, '…');
  // No frame names the file that has a syntax error.
  if (message[0]?.startsWith('SyntaxError') && uncaught?.[1]?.includes('/')) message.unshift(uncaught[1]);
  const frames = stack[1].split('\n').filter(isUserFrame).slice(0, USER_FRAMES);
  const causes = stack[0].match(/^ +\[cause\]: .*/gm) ?? [];
  return [...message, ...frames.map((frame) => frame.replace(/ \{$/, '')), ...causes];
}

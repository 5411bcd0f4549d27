/** Chooses which lines of a failed run's output to show. Most programs name the cause last, but a JavaScript stack has it first. */
const LAST_LINES = 5;
const USER_FRAMES = 3;

/** Matches the end of a text: stack frames, an error's properties in braces, and the version of Node.js. Each is optional. */
const ENDING =
  /((?:\n {4}(?:at .*(?::\d+:\d+|>|index \d+)\)?|\.\.\. .*)|\nEmitted .*)*)(?: \{((?:\n .*|\n)*)\n\})?(?:\n+Node\.js v\S+)?$/;
/** Matches an uncaught error's message. Above it, Node.js prints the error's place, that line of code, and a caret. */
const UNCAUGHT = /^(?<place>(\/|file:|node:).*:\d+)\n.*\n[ \t^]*\n+(?<message>[\s\S]+)/m;
/** Matches a logged error's message, from the first line with a name such as `TypeError`. */
const LOGGED = /^(?<message>.*(Error|Exception)( \[\w+\]|\])?(:|$)[\s\S]*)/m;
/** Matches the message of an error with any other name. It is tried last, because a log line can look the same. */
const NAMED = /^(?<message>([A-Z]\w*|error): [\s\S]*)/m;
/** Marks the frames of Node.js, of packages, and of plane3, which in a clone is not under `node_modules`. */
const FOREIGN = [' node:', '(node:', '/node_modules/', new URL('../../', import.meta.url).pathname];

const isUserFrame = (line: string): boolean => /:\d+:\d+/.test(line) && !FOREIGN.some((mark) => line.includes(mark));
const withoutMiddle = (lines: string[]): string[] =>
  lines.length > 2 * LAST_LINES ? [...lines.slice(0, LAST_LINES), '…', ...lines.slice(-LAST_LINES)] : lines;

/** If the text ends in a JavaScript error, returns its message, first user frames and properties; otherwise the last lines. */
export function excerptOf(text: string): string[] {
  const [ending = '', frames = '', properties = ''] = ENDING.exec(text) ?? [];
  const before = text.slice(0, text.length - ending.length);
  // Look only below any earlier stack, so as not to show the message of another error.
  const own = before.replace(/^.*\n {4}at /s, '');
  const { place = '', message } = (UNCAUGHT.exec(own) ?? LOGGED.exec(own) ?? NAMED.exec(own))?.groups ?? {};
  if (!message || !/\n +at .*:\d+:\d+/.test(ending)) return text.split('\n').slice(-LAST_LINES);
  // If the error is short, the last lines also include output above it, which may name the cause.
  const count = Math.max(message.split('\n').length, LAST_LINES + 1 - ending.split('\n').length);
  return [
    // The frames of a syntax error do not say where it is, so its place is shown.
    ...(message.startsWith('SyntaxError') && /^(\/|file:)/.test(place) ? [place] : []),
    ...withoutMiddle(before.split('\n').slice(-count).filter(Boolean)),
    ...frames.split('\n').filter(isUserFrame).slice(0, USER_FRAMES),
    ...withoutMiddle(properties.split('\n').filter((line) => !/^ +(at|\.\.\.) |^[ \]},]*$/.test(line))),
  ];
}

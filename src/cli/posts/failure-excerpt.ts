/** Chooses which lines of a failed run's output to show. Most programs name the cause last, but a JavaScript stack has it first. */
const LAST_LINES = 5;
const USER_FRAMES = 3;

/** Matches stack frames, an error's properties in braces, and the version of Node.js, as far as they end the text. */
const ENDING =
  /((?:\n {4}(?:at .*(?::\d+|[)>])|\.\.\. .*)|\nEmitted .*)*)(?: \{((?:\n .*|\n)*)\n\})?(?:\n+Node\.js v\S+)?$/;
/** Finds an error's message in the text above its frames. The first pattern that matches decides. */
const MESSAGES = [
  // Above an uncaught error, Node.js prints its place, that line of code, and a caret.
  /^(?<place>(\/|file:|node:).*:\d+)\n.*\n[ \t^]*\n+(?<message>[\s\S]+)/m,
  /^(.*\n)*(?<message>(\S.*)?(Error|Exception)( \[\w+\]|\])?(:|\n|$)[\s\S]*)/,
  /^(?<message>([A-Z]\w*|error): [\s\S]*)/m,
];
/** Marks the frames of Node.js, of packages, and of plane3, which in a clone is not under `node_modules`. */
const FOREIGN = [' node:', '(node:', '/node_modules/', new URL('../../', import.meta.url).pathname];

const isUserFrame = (line: string): boolean => /:\d+:\d+/.test(line) && !FOREIGN.some((mark) => line.includes(mark));
const withoutMiddle = (lines: string[]): string[] =>
  lines.length > 2 * LAST_LINES ? [...lines.slice(0, LAST_LINES), '…', ...lines.slice(-LAST_LINES)] : lines;

/** Returns the last lines, unless a longer text ends in an error: then its message, first user frames and properties. */
export function excerptOf(text: string): string[] {
  const lines = text.split('\n');
  const [ending = '', frames = '', properties = ''] = ENDING.exec(text) ?? [];
  // Look only below any earlier stack, so as not to show the message of another error.
  const above = text.slice(0, text.length - ending.length).replace(/^.*\n {4}at /s, '');
  const { place = '', message } = MESSAGES.map((pattern) => pattern.exec(above)?.groups).find(Boolean) ?? {};
  if (lines.length <= LAST_LINES || !/\n +at .*:\d+:\d+/.test(ending) || !message) return lines.slice(-LAST_LINES);
  return [
    // The frames of a syntax error do not say where it is, so its place is shown.
    ...(message.startsWith('SyntaxError') && /^(\/|file:)/.test(place) ? [place] : []),
    ...withoutMiddle(message.trimEnd().split('\n')),
    ...frames.split('\n').filter(isUserFrame).slice(0, USER_FRAMES),
    ...withoutMiddle(properties.split('\n').filter((line) => /\w/.test(line) && !/^ +(at|\.\.\.) /.test(line))),
  ];
}

/** Chooses which lines of a failed run's output to show. Most programs name the cause last, but a JavaScript stack has it first. */
const LAST_LINES = 5;
const USER_FRAMES = 3;

/** A stack frame, with no other text after its position. */
const FRAME = String.raw`at (?!\d+:)(?:(?!:\d+:\d+\)? ).)*(?::\d+:\d+\)?|<anonymous>\)?|\(index \d+\))`;
const FRAMES = String.raw`(?:\n {4}${FRAME}|\n {4}\.\.\. \d+ lines matching .*|\nEmitted 'error' event .*)*`;
/** Matches the end of a text: stack frames, an error's properties in braces, and the version of Node.js. Each is optional. */
const ENDING = new RegExp(String.raw`(${FRAMES})(?: \{((?:\n .*|\n)*)\n\})?(?:\n+Node\.js v\S+)?$`);
/** Matches the lines among the properties that only close a bracket, or are frames of a nested error. */
const CLUTTER = new RegExp(String.raw`^[ \]},]*$|^ +(${FRAME}(,| \{)?$|\.\.\. \d+ lines matching)`);
/** Matches an uncaught error's message. Above it, Node.js prints the error's place, that line of code, and a caret. */
const UNCAUGHT = /^(?<place>(\/|file:|node:).*:\d+)\n.*\n[ \t^]*\n+(?<message>[\s\S]+)/m;
/** Matches a logged error's message, from the first line that contains a name such as `TypeError`. */
const LOGGED = /^(?<message>.*(Error|Exception)( \[\w+\]|\])?(:|$)[\s\S]*)/m;
/** Matches a message such as `Declined: …`. It is tried last, because a log line can look the same. */
const NAMED = /^(?<message>([A-Z]\w*|error): [\s\S]*)/m;
/** The folder of plane3's own code, which in a clone is not under `node_modules`. */
const OWN_CODE = new URL('../../', import.meta.url).pathname;

const withoutMiddle = (lines: string[]): string[] =>
  lines.length > 2 * LAST_LINES ? [...lines.slice(0, LAST_LINES), '…', ...lines.slice(-LAST_LINES)] : lines;

const isOutsideNode = (line: string): boolean => /:\d+:\d+/.test(line) && !/[ (]node:/.test(line);
const isOfUser = (frame: string): boolean => !frame.includes('/node_modules/') && !frame.includes(OWN_CODE);

/** The first frames of the user's code, or else the first frames outside Node.js. */
function firstFrames(frames: string): string[] {
  const outsideNode = frames.split('\n').filter(isOutsideNode);
  const ofUser = outsideNode.filter(isOfUser);
  return (ofUser.length > 0 ? ofUser : outsideNode).slice(0, USER_FRAMES);
}

/** The first frame of the user's code in the innermost cause with a stack. An outer error's frames show only the rethrow. */
function frameOfCause(properties: string): string[] {
  const lines = properties.split('\n');
  const stacks = lines.map((line, at) => {
    if (!['[cause]:', 'cause:'].some((key) => line.trim().startsWith(key))) return [];
    const frameStart = `${' '.repeat(line.length - line.trimStart().length)}    at `;
    return lines.slice(at).filter((each) => each.startsWith(frameStart));
  });
  const innermost = stacks.findLast((frames) => frames.length > 0) ?? [];
  return innermost.filter(isOutsideNode).filter(isOfUser).slice(0, 1);
}

/** If the text ends in a JavaScript error, returns its message, first frames and properties; otherwise the last lines. */
export function excerptOf(text: string): string[] {
  const lines = text.split('\n');
  const [ending = '', frames = '', properties = ''] = ENDING.exec(text) ?? [];
  const before = text.slice(0, text.length - ending.length);
  // Look only below any earlier stack, so as not to show the message of another error.
  const own = before.replace(/^.*\n {4}at /s, '');
  const { place = '', message } = (UNCAUGHT.exec(own) ?? LOGGED.exec(own) ?? NAMED.exec(own))?.groups ?? {};
  if (lines.length <= LAST_LINES || !message || !/\n +at .*:\d+:\d+/.test(ending)) return lines.slice(-LAST_LINES);
  const above = before.split('\n');
  // Also keep the output within the last five lines, because it may name the cause.
  const start = Math.min(above.length - message.split('\n').length, lines.length - LAST_LINES);
  return [
    // The frames of a syntax error do not say where it is, so its place is shown.
    ...(message.startsWith('SyntaxError') && /^(\/|file:)/.test(place) ? [place] : []),
    ...withoutMiddle(above.slice(start).filter(Boolean)),
    ...firstFrames(frames),
    ...withoutMiddle(properties.split('\n').filter((line) => !CLUTTER.test(line))),
    ...frameOfCause(properties),
  ];
}

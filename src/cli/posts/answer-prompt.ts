/** Reads one line from the terminal, and tells it from the first line of a paste. */
import { emitKeypressEvents, type Key } from 'node:readline';
import { createInterface } from 'node:readline/promises';
import { setImmediate as nextTurn, setTimeout as pause } from 'node:timers/promises';

/** A paste may arrive in pieces. It is over once no input has come for so long. */
const QUIET_MS = 200;

export interface Typed {
  /** Undefined if the user has ended before she had entered a line. */
  readonly line?: string;
  /** Whether printable text has followed the line. */
  readonly hasMore?: boolean;
  /** Set if the user has pressed Ctrl-C or Ctrl-D before the line was entered, or just after that. */
  readonly endKey?: 'c' | 'd';
}

/** Discards all input until it is quiet, and returns what that input had. */
async function untilQuiet(): Promise<Typed> {
  const { stdin } = process;
  const found: { hasMore?: boolean; endKey?: 'c' | 'd' } = {};
  // An escape sequence, such as an arrow key, has no text.
  const note = (text = '', { ctrl, name }: Key): void => {
    if (/[^\s\p{Cc}]/u.test(text)) found.hasMore = true;
    if (ctrl && (name === 'c' || name === 'd') && found.endKey !== 'c') found.endKey = name;
  };
  emitKeypressEvents(stdin);
  stdin.setRawMode(true).on('keypress', note).resume();
  for (let read = -1; read !== stdin.bytesRead;) {
    read = stdin.bytesRead;
    await pause(QUIET_MS);
    // On a busy machine, the timer can fire before the input that came meanwhile is read.
    await nextTurn();
  }
  stdin.setRawMode(false).off('keypress', note).pause();
  return found;
}

function readLine(): Promise<Typed> {
  const { stdin: input, stdout: output } = process;
  const terminal = createInterface({ input, output, prompt: 'answer: ' });
  let typed: Typed = { endKey: 'd' };
  terminal.once('line', (line) => {
    typed = { line };
    terminal.close();
  });
  // Ctrl-Z stops the whole process group, because the shell waits for a wrapper such as npx too. Node.js's own handling
  // would stop only this process, and leave its input paused after `fg`.
  terminal.on('SIGTSTP', () => {
    input.setRawMode(false);
    process.kill(0, 'SIGTSTP');
    input.setRawMode(true);
    terminal.prompt(true);
  });
  terminal.prompt();
  // The keys that came together with the line follow in the same tick, so `untilQuiet` has to begin in the listener.
  const after = new Promise<Typed>((resolve) => terminal.once('close', () => resolve(untilQuiet())));
  return after.then((more) => ({ ...typed, ...more }));
}

/** Discards what was typed ahead, calls `show`, and reads a line. Meanwhile stderr is held back, so no warning cuts into the line. */
export async function prompt(show: () => void): Promise<Typed> {
  const { endKey } = await untilQuiet();
  if (endKey !== undefined) return { endKey };
  show();
  process.stderr.cork();
  const typed = await readLine();
  if (typed.line === undefined) process.stdout.write('\n');
  process.stderr.uncork();
  return typed;
}

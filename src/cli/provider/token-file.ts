/** The `--token-file` of `cotal provider`. */
import { constants, readFileSync } from 'node:fs';
import { kindOf } from '../../services/local/workspace/file-kind.ts';
import { decodeText, readIfThere } from '../../services/local/workspace/files.ts';
import { openSync, withOpen } from '../../services/local/workspace/workspace-fs.ts';

/**
 * Reads the file at each call. A pipe that yields nothing, as `<(…)` does from its second read on, gives its last token.
 * So the read waits for the writer of a named pipe only if there is no last token, or after a refusal (`renew`).
 */
export function tokenReader(path: string): (renew: boolean) => string | undefined {
  let last: string | undefined;
  return (renew) => {
    if (kindOf(path) !== 'pipe') return readText(path);
    const text = last === undefined || renew ? readText(path) : readFromPresentWriter(path);
    last = text?.trim() || last;
    return last;
  };
}

/** Undefined if the file cannot be read now; the link tries again. */
function readText(path: string): string | undefined {
  try {
    return readIfThere(path);
  } catch {
    return undefined;
  }
}

/**
 * Empty if the pipe has no writer. Opening a pipe waits for one, so this process is a writer for that moment. If it may not
 * be, the read does wait.
 */
function readFromPresentWriter(path: string): string | undefined {
  try {
    const pipe = withOpen(openSync(path, constants.O_RDWR), () => openSync(path, 'r'));
    return decodeText(withOpen(pipe, (descriptor) => readFileSync(descriptor)));
  } catch {
    return readText(path);
  }
}

/** The `--token-file` of `cotal provider`. */
import { kindOf } from '../../services/local/workspace/file-kind.ts';
import { readIfThere } from '../../services/local/workspace/files.ts';

/** Reads the file at each call. A pipe that yields nothing, as `<(…)` does from its second read on, gives its last token. */
export function tokenReader(path: string): () => string | undefined {
  let last: string | undefined;
  return () => {
    if (kindOf(path) !== 'pipe') return readText(path);
    last = readText(path)?.trim() || last;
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

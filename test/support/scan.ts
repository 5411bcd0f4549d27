import { globSync, readFileSync } from 'node:fs';

/** The files of the project that match. A check over no files could not fail, so a pattern without a match throws. */
export function filesMatching(...patterns: string[]): string[] {
  return patterns.flatMap((pattern) => {
    const files = globSync(pattern);
    if (files.length === 0) throw new Error(`no file matches ${pattern}`);
    return files.sort();
  });
}

export const filesWith = (text: RegExp, ...patterns: string[]): string[] =>
  filesMatching(...patterns).filter((file) => text.test(readFileSync(file, 'utf8')));

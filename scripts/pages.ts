/** What the generators of docs share. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';

export type Generated = readonly (readonly [file: string, make: () => string])[];

/** Escapes what Markdown would format. */
export const asText = (text: string): string => text.replace(/[\\`*_<[]/g, '\\$&').replace(/\s+/g, ' ');

/** The first row is the head. */
export function markdownTable([head = [], ...rows]: readonly (readonly string[])[]): string {
  return [head, head.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}

/** Writes the files that are out of date. With `--check` it only lists them, and fails if there are any. */
export function generate(files: Generated): void {
  const { values } = parseArgs({ options: { check: { type: 'boolean', default: false } } });
  for (const [file, make] of files) {
    const url = new URL(`../${file}`, import.meta.url);
    const text = make();
    if (existsSync(url) && readFileSync(url, 'utf8') === text) continue;
    if (values.check) {
      process.stdout.write(`✗ ${file} is out of date: npm run generate\n`);
      process.exitCode = 1;
    } else {
      writeFileSync(url, text);
      process.stdout.write(`${file} written\n`);
    }
  }
}

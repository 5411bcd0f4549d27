/** What the generators of docs share. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';

export type Generated = readonly (readonly [file: string, make: () => string])[];

/** Escapes what Markdown would format. */
export const asText = (text: string): string => text.replace(/[\\`*_<[]/g, '\\$&').replace(/\s+/g, ' ');

/** The first row is the head. */
export function markdownTable(table: readonly (readonly string[])[]): string {
  const widths = (table[0] ?? []).map((_, column) => Math.max(...table.map((row) => row[column]?.length ?? 0)));
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell, n) => cell.padEnd(widths[n] ?? 0)).join(' | ')} |`;
  const [head, ...rows] = table.map(line);
  return [head, line(widths.map((width) => '-'.repeat(width))), ...rows].join('\n');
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

/** The table of `cotal usage` and `cotal purge`. */
import { sizeText } from '../../domain/sizes.ts';
import type { UsageRow } from '../../domain/storage/holding.ts';
import { terminalText } from '../../domain/terminal-text.ts';
import type { Output } from '../shared/output.ts';
import { aligned, plural } from '../shared/table.ts';

const SHOWN = 20;

export function usageText(out: Output, rows: readonly UsageRow[], limit: number = SHOWN): string {
  const names = (['channel', 'sender'] as const).filter((name) => rows[0]?.[name] !== undefined);
  const part = (bytes: number, count: number | string): string => (bytes === 0 ? '-' : `${sizeText(bytes)} (${count})`);
  const [head = '', ...lines] = aligned([
    [...names, 'total', 'history', 'pending', 'copies'],
    ...rows
      .slice(0, limit)
      .map((row) => [
        ...names.map((name) => terminalText(row[name] ?? '')),
        sizeText(row.bytes),
        part(row.historyBytes, row.posts),
        part(
          row.pendingBytes,
          `${row.entries + row.parked}${row.outcomes > 0 ? `, and ${plural(row.outcomes, 'outcome')}` : ''}`,
        ),
        part(row.copyBytes, row.copies),
      ]),
  ]);
  const rest = rows.slice(limit);
  const restBytes = rest.reduce((sum, { bytes }) => sum + bytes, 0);
  const more = rest.length === 0 ? [] : [`and ${sizeText(restBytes)} in ${plural(rest.length, 'further row')}`];
  return [out.paint('dim', head), ...lines, ...more].join('\n');
}

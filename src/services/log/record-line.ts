/** A line that a command prints, as a JSON record with the fields that pino gives those of the journal. */
import type { Level } from '../../domain/log-events/define.ts';

const LEVELS: Readonly<Record<Level, number>> = { debug: 20, info: 30, warn: 40, error: 50 };

export interface RecordFields extends Readonly<Record<string, unknown>> {
  readonly process: string;
  readonly event: string;
  readonly msg: string;
}

export const recordLine = (level: Level, fields: RecordFields): string =>
  `${JSON.stringify({ level: LEVELS[level], time: new Date().toISOString(), pid: process.pid, ...fields })}\n`;

/** The level that the first character of a line for operators stands for. */
export const levelOfLine = (line: string): Level =>
  line.startsWith('✗') ? 'error' : line.startsWith('!') ? 'warn' : 'info';

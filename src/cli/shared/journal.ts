/**
 * The log of a long-running command. Structured records are off unless COTAL_LOG_LEVEL is set to debug, info, warn or
 * error, or COTAL_LOG_FORMAT to json.
 */
import { dirname, join } from 'node:path';
import { namesIn } from '../../services/local/workspace/files.ts';
import { keepBounded } from '../../services/log/rotation.ts';
import { openJournal } from '../../services/log.ts';
import type { Journal } from '../../services/ports.ts';
import { logFormat, logLevel } from './log-settings.ts';

/** `file` is a log file that also gets every line for the operator. The broker's log beside it is bounded too. */
export function journalOf(name: string, file?: string): Journal {
  const settings = { level: logLevel(), format: logFormat() };
  if (file !== undefined) keepBounded(() => brokerLogsIn(dirname(file)));
  return openJournal({ process: name, ...settings, ...(file === undefined ? {} : { file }) });
}

const brokerLogsIn = (folder: string): string[] =>
  namesIn(folder)
    .filter((name) => /^broker\.\w+\.log$/.test(name))
    .map((name) => join(folder, name));

/**
 * The log of a long-running command. Structured records are off unless COTAL_LOG_LEVEL is set to debug, info, warn or
 * error.
 */
import { dirname, join } from 'node:path';
import { namesIn } from '../../services/local/files.ts';
import { keepBounded } from '../../services/log/rotation.ts';
import { type JournalOptions, openJournal } from '../../services/log.ts';
import type { Journal } from '../../services/ports.ts';
import { oneOf } from './flags.ts';

const level = oneOf('COTAL_LOG_LEVEL', ['debug', 'info', 'warn', 'error', 'silent']);

/** `file` is a log file that also gets every line for the operator. The broker's log beside it is bounded too. */
export function journalOf(name: string, file?: string): Journal {
  const asked: JournalOptions['level'] = level(process.env.COTAL_LOG_LEVEL ?? 'silent');
  if (file !== undefined) keepBounded(() => brokerLogsIn(dirname(file)));
  return openJournal({ process: name, level: asked, ...(file === undefined ? {} : { file }) });
}

const brokerLogsIn = (folder: string): string[] =>
  namesIn(folder)
    .filter((name) => /^broker\.\w+\.log$/.test(name))
    .map((name) => join(folder, name));

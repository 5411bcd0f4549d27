/** While `cotal up` runs in the foreground, a second one is refused. So advice differs then. */
import type { RecordedProcess } from '../../domain/launcher/process-record.ts';

/** The command that runs a daemon or a manager alone. */
export const commandOf = (what: RecordedProcess): string => (what === 'manager' ? 'cotal manager' : 'cotal deliver');

/** Adds the step that has to come before an advised `cotal up`, unless the advice stops the whole mesh anyway. */
export const forForeground = (advice: string, pid: number): string =>
  advice.includes('"cotal up') && !advice.includes('"cotal down"')
    ? `${advice}; before any "cotal up", stop the one in the foreground (pid ${pid}) with Ctrl-C`
    : advice;

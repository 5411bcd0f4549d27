/** While `cotal up` runs in the foreground, a second one is refused. So advice differs then. */
import type { RecordedProcess } from '../../domain/launcher/process-record.ts';

/** How to run a stopped daemon or manager alone. `cotal down` removes the daemon's credential. */
export const startAlone = (what: RecordedProcess): string =>
  what === 'manager' ? '"cotal manager"' : '"cotal doctor --fix" followed by "cotal deliver"';

/** Adds the step that has to come before an advised `cotal up`, unless the advice stops the whole mesh anyway. */
export const forForeground = (advice: string, pid: number): string =>
  advice.includes('"cotal up') && !advice.includes('"cotal down"')
    ? `${advice}; before any "cotal up", stop the one in the foreground (pid ${pid}) with Ctrl-C`
    : advice;

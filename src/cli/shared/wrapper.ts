/**
 * Stops the command when the process that only wraps it has ended: the shell through which npx runs it, or
 * `bin/from-node.cjs`. npx passes a SIGTERM on to its shell, but dash dies of it without passing it on.
 */
import { parentEnded } from '../../connectors/listen/parent.ts';

/** A signal to the whole process group ends the wrapper and reaches this process too. We wait this long for that signal. */
const OWN_SIGNAL_MS = 100;

/** @param isStopping Whether a signal has stopped the command already. A second one would end a worker's drain. */
export function stopWithWrapper(isStopping: () => boolean): void {
  const wrapper = Number(process.env.COTAL_WRAPPER);
  // The processes that this one starts have no such wrapper.
  delete process.env.COTAL_WRAPPER;
  if (!(wrapper > 0)) return;
  parentEnded(wrapper).addEventListener('abort', () => {
    setTimeout(() => isStopping() || process.kill(process.pid, 'SIGTERM'), OWN_SIGNAL_MS).unref();
  });
}

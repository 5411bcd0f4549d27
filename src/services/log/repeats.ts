/**
 * Sums up equal log lines. A line is written a few times a minute; further ones are counted, and the count is written
 * before the next other line, after a few seconds, or when the process exits.
 */
const WRITTEN_PER_WINDOW = 5;
const WINDOW_MS = 60_000;
const SUM_AFTER_MS = 10_000;

/** `write` gets with each line the `source` of its latest occurrence. */
export function summingRepeats<Source = void>(
  write: (line: string, source: Source) => void,
): (line: string, source: Source) => void {
  const written = new Map<string, number>();
  /** In the order of their last occurrence, so that the last line of the log tells the latest state. */
  const held = new Map<string, { count: number; source: Source }>();
  let windowEnd = 0;
  let timer: NodeJS.Timeout | undefined;
  const flush = (): void => {
    if (timer === undefined) return;
    clearTimeout(timer);
    timer = undefined;
    process.off('exit', flush);
    for (const [line, { count, source }] of held) write(count === 1 ? line : `${line} (${count} times)`, source);
    held.clear();
  };
  return (line, source) => {
    if (performance.now() > windowEnd) {
      written.clear();
      windowEnd = performance.now() + WINDOW_MS;
    }
    const before = written.get(line) ?? 0;
    if (before < WRITTEN_PER_WINDOW) {
      written.set(line, before + 1);
      flush();
      return write(line, source);
    }
    const count = (held.get(line)?.count ?? 0) + 1;
    held.delete(line);
    held.set(line, { count, source });
    if (timer !== undefined) return;
    timer = setTimeout(flush, SUM_AFTER_MS).unref();
    process.once('exit', flush);
  };
}

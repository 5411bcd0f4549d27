import { onTestFinished } from 'vitest';
import { Listener, type Notice } from '../../src/connectors/listen/listener.ts';
import { until } from './until.ts';

/** A listener in this process. Without `pausesMs` it repeats nothing, so each notice is for a new post. */
export function listenAs(agent, setting = {}) {
  const [notices, remarks, stop] = [[] as Notice[], [] as string[], new AbortController()];
  const listener = new Listener({
    withAgent: (work) => work(agent),
    onNotice: (notice) => notices.push(notice),
    remark: (line) => remarks.push(line),
    pausesMs: [],
    ...setting,
  });
  const running = listener.run(stop.signal);
  const end = () => {
    stop.abort();
    return running;
  };
  onTestFinished(end);
  const notice = (at: number) =>
    until(
      () => notices[at],
      () => notices,
    );
  return { listener, notices, remarks, notice, end };
}

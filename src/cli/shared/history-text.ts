/** Prints a page of the history. */
import type { HistoryPage } from '../../client/client.ts';
import type { AskHistory } from '../../client/history.ts';
import { answeredPosts } from '../../client/history-ids.ts';
import { lineOf, textOf } from './message-text.ts';
import type { Output } from './output.ts';
import { timeText } from './table.ts';

/**
 * Returns false if nobody reads stdout any more.
 * @param source Where the page was read. With it, a reply names the number of its post, if that is found.
 */
export async function printHistory(
  out: Output,
  { items, omitted = [] }: Pick<HistoryPage, 'items' | 'omitted'>,
  { withTimes = true, source }: { withTimes?: boolean; source?: { ask: AskHistory; channel: string } } = {},
): Promise<boolean> {
  const answered = source && !out.json ? await answeredPosts(source.ask, source.channel, items) : undefined;
  for (const { seq, msg, storedAt = null } of items) {
    const post = { message: msg, channel: msg.channel, seq, durable: false, answers: answered?.get(seq) };
    const time = withTimes && storedAt !== null ? `${out.paint('dim', timeText(storedAt))} ` : '';
    const record = { ...lineOf(post), ...(withTimes && { storedAt }) };
    if (!(await out.delivered(record, time + textOf(out, { ...post, durable: true })))) return false;
  }
  for (const { seq, bytes } of omitted) {
    out.remark(`! post ${seq} was left out: its ${bytes} bytes are too large for a reply`);
  }
  return true;
}

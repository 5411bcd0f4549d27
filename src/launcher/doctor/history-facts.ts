/** The checks `delivery.waiting` and `store.history`: the posts that wait for the daemon, and what keeps them until then. */
import { historyIn, isGuarded } from '../../domain/storage/history-limit.ts';
import { durationWords } from '../../domain/times.ts';
import type { Measurement } from '../../services/storage/store-limit.ts';
import type { Sender } from '../../services/storage/store-size.ts';
import { type Fact, fact } from './fact.ts';

export const HISTORY_FACTS = ['delivery.waiting', 'store.history'] as const;
const NAMED = 3;

/** @param full The senders that are refused. */
export function historyFacts(measured: Measurement, full: readonly Sender[], hasManager: boolean): Fact[] {
  const { chat, writer } = measured;
  const { retainMs = 0 } = measured.limits;
  const [history, limit, guarded] = [historyIn(chat.config), chat.config.max_msgs_per_subject, isGuarded(chat.config)];
  const { posts } = writer;
  const beyond = `a sender that is ${limit} ahead on a channel ${guarded ? 'waits, or is refused' : 'loses the oldest'}`;
  const waiting = `${posts === 1 ? '1 post waits' : `${posts} posts wait`} for the daemon; ${beyond}`;
  const kept = `${guarded ? history : limit} posts are kept for each sender and channel`;
  const named = full.slice(0, NAMED).map(({ sender, channel }) => `${sender} on ${channel}`);
  const more = full.length > NAMED ? ` and ${full.length - NAMED} more` : '';
  const refused = `full, so that posts wait or are refused: ${named.join(', ')}${more}`;
  const evicts = `${kept}; no manager of this version trims them, so the broker evicts the oldest, even if they wait for the daemon`;
  const words = full.length > 0 ? refused : guarded ? `${kept}, and all that wait for the daemon` : evicts;
  const senders = full.map(({ sender, channel }) => ({ sender, channel }));
  return [
    fact(HISTORY_FACTS[0], true, { posts, limit }, posts === 0 ? 'no post waits for the daemon' : waiting),
    fact(
      HISTORY_FACTS[1],
      full.length === 0 && (guarded || !hasManager),
      { history, limit, guarded, full: senders, ...(retainMs > 0 && { retainMs }) },
      retainMs > 0 ? `${words}; while a manager runs, --retain removes posts after ${durationWords(retainMs)}` : words,
    ),
  ];
}

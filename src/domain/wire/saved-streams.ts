import { bucketStream, buckets, streams } from './subjects.ts';

/** In the metadata of a restored stream: the id of that restore. */
export const RESTORE_METADATA = 'plane3-restore';

/** The streams of a backup, in its order (`launcher/backup/backup.ts`). `keyed` ones keep one message a subject. */
export function savedStreams(space: string): {
  inbox: string;
  queues: string[];
  keyed: string[];
  chat: string;
  all: string[];
} {
  const { inbox, timerRequests, timers, chat } = streams(space);
  const { channels, members, acl, auth } = buckets(space);
  const queues = [inbox, timerRequests];
  const keyed = [timers, ...[channels, members, acl, auth].map(bucketStream)];
  return { inbox, queues, keyed, chat, all: [...queues, ...keyed, chat] };
}

import { isRetried, MEMBER_HEADER, WRITER_HEADER } from '../../domain/wire/entry.ts';
import { NOTE_HEADER } from '../../domain/wire/parked.ts';
import type { Snapshot } from '../../services/nats/streams/snapshots.ts';
import type { Store } from '../rebuild/store.ts';
import type { SavedStream } from './archive.ts';

/**
 * The posts that were parked or retried since the snapshot of INBOX began. It may have them in neither place, and the
 * writer does not copy them again. A post reaches its new place before it leaves the old one, so reading on to the end
 * finds each.
 */
export async function readMoved(store: Store, { config, state }: Snapshot): Promise<SavedStream['later']> {
  const moved: SavedStream['later'] = [];
  for await (const { seq, subject, header, data } of store.messages(config.name, { from: state.last_seq })) {
    if (header(NOTE_HEADER) === '' && !isRetried(header('Nats-Msg-Id'))) continue;
    const names = [WRITER_HEADER, MEMBER_HEADER, NOTE_HEADER].filter((name) => header(name) !== '');
    const headers = Object.fromEntries(names.map((name) => [name, header(name)]));
    moved.push({ seq, subject, headers, data: Buffer.from(data).toString('base64') });
  }
  return moved;
}

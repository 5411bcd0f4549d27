import { setTimeout as pause } from 'node:timers/promises';
import { messageOf } from '../domain/errors/catalogue.ts';
import { isGuarded } from '../domain/storage/history-limit.ts';
import { NO_LIMIT } from '../domain/storage/node-room.ts';
import { describeRoom } from '../domain/storage/room-words.ts';
import { namedServers } from '../services/local/broker/saved-settings.ts';
import type { Journal } from '../services/ports.ts';
import { type StorageAccess, withStorage } from '../services/storage/storage-connection.ts';
import { limitOnce } from '../services/storage/store-limit.ts';

/** A manager that runs measures within this time. */
const MEASURED_MS = 2_000;

/** `hasManager` is given by `up`, which decides whether CHAT is guarded. */
type Access = StorageAccess & { root: string; hasManager?: boolean | undefined };

/** Puts the saved limits into effect. A store without room is no reason not to start: it can only be freed then. */
export async function limitStore(access: Access, journal: Journal): Promise<void> {
  const workspace = { root: access.root, space: access.keys.space.space };
  try {
    const limit = () => withStorage(access, (broker) => limitOnce(workspace, broker, access.hasManager));
    const { room, chat, writer } = await limit();
    if (access.hasManager === false && isGuarded(chat.config)) {
      if (writer.posts > 0) journal.tell('up.still-guarded', { count: writer.posts });
      else await pause(MEASURED_MS).then(limit);
    }
    if (room === undefined && namedServers(workspace)) journal.tell('up.no-room', { message: NO_LIMIT });
    if (room !== undefined && room.level !== 'ok') journal.tell('up.no-room', { message: describeRoom(room) });
  } catch (error) {
    journal.tell('up.no-room', { message: `the limit of the store was not set: ${messageOf(error)}` });
  }
}

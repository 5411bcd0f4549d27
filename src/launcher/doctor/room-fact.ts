/** The check `store.space`: whether the store has room for posts, and for how long. */
import { describeError } from '../../domain/errors/catalogue.ts';
import { MIB, sizeText } from '../../domain/sizes.ts';
import { takenNow } from '../../domain/storage/chat-limit.ts';
import { defaultReserve, keptFree } from '../../domain/storage/room.ts';
import { describeRoom } from '../../domain/storage/room-words.ts';
import { type StorageAccess, withStorage } from '../../services/storage/storage-connection.ts';
import { diskOf, type Measurement, StoreLimit } from '../../services/storage/store-limit.ts';
import { sendersAbove } from '../../services/storage/store-size.ts';
import { type Fact, type FactOptions, fact, valueIn } from './fact.ts';
import { HISTORY_FACTS, historyFacts } from './history-facts.ts';
import type { MeshCommands } from './mesh-commands.ts';

const NAME = 'store.space';

type RoomValue = ReturnType<typeof judgeRoom>['value'];

/** `store.space` and the checks of the history, from one measurement. No `access`: the broker does not answer. */
export async function roomFacts(workspace: FactOptions, hasManager: boolean, access?: StorageAccess): Promise<Fact[]> {
  const unknown = (why: string, value: object | null = null): Fact[] =>
    ([NAME, ...HISTORY_FACTS] as const).map((name) =>
      fact(name, null, name === NAME ? value : null, `unknown: ${why}`),
    );
  if (access === undefined) return unknown('the broker does not answer');
  try {
    return await withStorage(access, async (link) => {
      const measured = await new StoreLimit(workspace).measure(link);
      const full = await sendersAbove(link, { space: workspace.space, chat: measured.chat });
      const { ok, value, words } = judgeRoom(measured, workspace.isRepaired);
      return [
        { ...fact(NAME, ok, value, words), wantedBytes: wantedLimit(measured) },
        ...historyFacts(measured, full, hasManager),
      ];
    });
  } catch (error) {
    const disk = diskOf(workspace.root);
    return unknown(describeError(error).message, disk && { freeBytes: disk.free });
  }
}

/** The `--max-store` to advise: at least twice the present limit, and enough to leave the store half empty. */
const wantedLimit = ({ use, limits }: Measurement): number =>
  Math.max(2 * (limits.maxStore ?? 0), 2 * use.used + keptFree(use));

/** What gives the limit that binds more room. */
function remedyOf({ by, node }: Partial<RoomValue>, wantedBytes: number, { startWith }: MeshCommands): string {
  if (by === 'max-store') return `raise --max-store (${startWith(`--max-store ${Math.ceil(wantedBytes / MIB)}M`)})`;
  if (!node) return 'free some space on the disk of .cotal/broker/store';
  const size = `${node.name}, whose size is ${sizeText(node.size)}`;
  return `give node ${size}, a larger disk or max_file_store and restart it, and likewise the others (docs/running.md#cluster)`;
}

/** What to do about the failed check. */
export function roomAdvice(facts: readonly Fact[], commands: MeshCommands): string {
  const value = valueIn<RoomValue>(facts, NAME);
  const { cause } = value;
  if (cause === 'removed') return 'wait two minutes, and check again';
  const raise = remedyOf(value, facts.find(({ name }) => name === NAME)?.wantedBytes ?? 0, commands);
  const stopFirst = value.by === 'max-store' ? commands.stopFirst : '';
  if (cause === 'members')
    return `${raise}: each member of the largest channel needs room for two posts of the largest size${stopFirst}`;
  const { entries = 0 } = valueIn<{ entries: number }>(facts, 'delivery.owed');
  if (entries > 0) {
    const waiting =
      'pending posts free their room once they are confirmed, but a worker cannot confirm one while its reply has no room';
    return `${raise}: ${waiting}; "cotal usage" shows what else takes it, and "cotal purge" would remove pending posts too${stopFirst}`;
  }
  return `find what takes the room with "cotal usage" and remove it with "cotal purge"; or ${raise}${stopFirst}`;
}

/** The state of the room in figures and in words. */
export function judgeRoom({ use, room, limits, chat }: Measurement, isRepaired = false) {
  const { used, disk } = use;
  const reserve = disk && (limits.reserve ?? defaultReserve(disk));
  const value = {
    level: room?.level ?? 'ok',
    cause: room?.cause?.kind ?? null,
    by: room?.by ?? null,
    node: disk?.node ?? null,
    usedBytes: used,
    capacityBytes: room?.capacity ?? null,
    maxStoreBytes: limits.maxStore || null,
    freeBytes: disk?.free ?? null,
    reserveBytes: reserve ?? null,
  };
  const stored = `${sizeText(used)} stored${limits.maxStore ? `, --max-store ${sizeText(limits.maxStore)}` : ''}`;
  const figures =
    disk === undefined
      ? `${stored}; the broker's disks cannot be seen from here${room === undefined ? ', and no --max-store is set' : ''}`
      : `${stored}; ${sizeText(disk.free)} free${disk.node ? ` on ${disk.node.name}` : ''}, ${sizeText(reserve ?? 0)} of it in reserve`;
  if (room === undefined) return { ok: true, value, words: figures };
  const kept = room.cause === undefined ? `; ${sizeText(keptFree(use))} are kept free for the next post` : '';
  if (room.level !== 'ok') return { ok: false, value, words: `${describeRoom(room)} (${figures}${kept})` };
  // While posts are being copied, the room is renewed in a moment.
  const isRefusing = takenNow(chat) < use.maxPayload;
  const isStuck = isRefusing && chat.ts - Date.parse(chat.state.last_ts) > 5_000;
  const renewer = isRepaired ? 'a manager' : 'a manager, or "cotal doctor --fix",';
  const stuck = `posts are refused until a delivery daemon has fanned out the earlier ones and ${renewer} has renewed the limit (${figures})`;
  return { ok: !isStuck, value, words: isStuck ? stuck : figures };
}

/** Binds the machine `store-limit` to the store, on a connection of its own that is dialled again when it has ended. */
import { messageOf, Plane3Error } from '../domain/errors/catalogue.ts';
import { MIB } from '../domain/sizes.ts';
import { describeRoom } from '../domain/storage/room-words.ts';
import { type StoreFailed, storeLimitMachine } from '../machines/manager/store-limit.machine.ts';
import { ask } from '../services/bind-effects.ts';
import type { Gate } from '../services/fence.ts';
import { meshKeys } from '../services/local/keys/auth-store.ts';
import { connectOnce } from '../services/nats/connection/connect.ts';
import { whyOf } from '../services/nats/connection/driver-errors.ts';
import type { GatedBroker } from '../services/nats/connection/gated-broker.ts';
import type { Journal } from '../services/ports.ts';
import { openStorage } from '../services/storage/storage-connection.ts';
import { type Measurement, StoreLimit } from '../services/storage/store-limit.ts';
import type { Intake } from '../services/storage/store-size.ts';
import type { Workstation } from './workstation.ts';

/** About what a broker stores in a second. */
const TIGHT_BYTES = 64 * MIB;

/** `close` ends the connection, once the machine has stopped. */
export function bindStoreLimit(of: { station: Workstation; journal: Journal; gate?: Gate }) {
  const { station, journal, gate } = of;
  const { space, numbers } = station.ports;
  const workspace = { root: station.root, space };
  const limit = new StoreLimit(workspace, numbers.historySlack);
  let link: Promise<GatedBroker | undefined> = Promise.resolve(undefined);
  let measured: Measurement;
  let intake: Intake | undefined;

  const open = async (): Promise<GatedBroker> =>
    openStorage(
      {
        keys: await meshKeys({ ...workspace, create: false }),
        timeoutMs: numbers.effectTimeoutMs,
        dial: (credential) =>
          connectOnce(
            { ...station.dial, name: 'manager-storage', credential },
            { pingInterval: numbers.pingIntervalMs, maxPingOut: numbers.maxPingOut },
          ),
      },
      gate,
    );
  const linked = async <Fact>(work: (broker: GatedBroker) => Promise<Fact>): Promise<Fact | StoreFailed> => {
    const opening = link.then((broker) => (broker?.connection.isClosed() === false ? broker : open()));
    link = opening.catch(() => undefined);
    try {
      return await work(await opening);
    } catch (error) {
      intake = undefined;
      return { type: 'store.failed', message: error instanceof Plane3Error ? messageOf(error) : whyOf(error) };
    }
  };

  const machine = storeLimitMachine.provide({
    actors: {
      measureStore: ask(() =>
        linked(async (broker) => {
          const before = intake && measured.chat.state.last_seq;
          measured = await limit.measure(broker, true);
          const { room, isDue, chat, writer } = measured;
          intake = { waiting: writer.posts };
          const message = room === undefined ? 'the store has no limit' : describeRoom(room);
          const posted = chat.state.last_seq - (before ?? chat.state.last_seq);
          const isBurst = Math.max(posted * 20, writer.posts * 2) > numbers.historySlack;
          const isTight = isBurst || (room !== undefined && room.allowance < TIGHT_BYTES);
          return { type: 'store.measured', level: room?.level ?? 'ok', message, isDue, isTight } as const;
        }),
      ),
      setLimit: ask(() => linked((broker) => limit.set(broker, measured).then(() => ({ type: 'limit.set' }) as const))),
      trimHistory: ask(() =>
        linked((broker) => limit.trim(broker, measured).then(() => ({ type: 'history.trimmed' }) as const)),
      ),
      ageHistory: ask(() =>
        linked(async (broker) => {
          const aged = await limit.age(broker, measured, measured.chat.ts);
          if (aged !== undefined) journal.tell('history.aged', aged);
          return { type: 'history.aged' } as const;
        }),
      ),
    },
    actions: {
      tellLevel: (_, { level, message }) => journal.tell(level === 'ok' ? 'store.roomy' : 'store.tight', { message }),
      tellFailure: (_, { message }) => journal.tell('store.unlimited', { message }),
    },
  });
  const close = async (): Promise<void> => (await link)?.connection.close();
  return { machine, close, intake: (): Intake | undefined => intake };
}

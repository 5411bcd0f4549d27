/**
 * The ports of one serving period: they use a resident connection and send only while the gate of that period is open.
 */

import type { Gate } from '../fence.ts';
import type { DeliveryPorts, Journal } from '../ports.ts';
import type { Tally } from '../tally.ts';
import { bytesAtOnce } from './connection/bandwidth.ts';
import type { DaemonConnection } from './connection/daemon-connection.ts';
import { GatedBroker } from './connection/gated-broker.ts';
import { natsRails } from './rails/rails.ts';
import { natsRowWatch } from './rows/row-watch.ts';
import { natsRows } from './rows/stored-rows.ts';
import { MAX_SERIAL_WRITES } from './streams/batch.ts';
import { natsCopies } from './streams/copies.ts';
import { natsEntries } from './streams/entries.ts';
import { natsKept } from './streams/kept.ts';
import { natsParked } from './streams/parked.ts';
import { natsPosts } from './streams/posts.ts';
import type { RestoreMark } from './streams/restore-mark.ts';

export function natsDeliveryPorts(of: {
  resident: DaemonConnection;
  gate: Gate;
  space: string;
  /** Goes into the headers of every entry and copy, to show which daemon wrote it. */
  incarnation: string;
  restore?: RestoreMark;
  timeoutMs: number;
  journal: Journal;
  tally: Tally;
}): DeliveryPorts {
  const { resident, gate, space, incarnation, timeoutMs, journal, tally } = of;
  const { connection, inboxPrefix } = resident;
  const broker = new GatedBroker({ connection, gate, timeoutMs, inboxPrefix });
  const epoch = (): number => of.restore?.epoch ?? 0;
  return {
    epoch,
    posts: natsPosts({ broker, space }),
    entries: natsEntries({ broker, space, incarnation }),
    copies: natsCopies({ broker, space, incarnation, restore: of.restore }),
    parked: natsParked({ broker, space, incarnation }),
    kept: natsKept({ broker, space }),
    rows: natsRows({ broker, space }),
    rowWatch: natsRowWatch({ broker, space }),
    rails: natsRails({ broker, space, journal, tally, epoch }),
    maxPayload: () => broker.maxPayload,
    batchBytes: () => bytesAtOnce(connection, 'out'),
    // A cluster prepares an atomic batch in memory, so there it costs no more syncs than one message.
    maxSerialWrites: () => (connection.info?.cluster === undefined ? MAX_SERIAL_WRITES : 1),
    receivedBytes: () => connection.stats().inBytes,
  };
}

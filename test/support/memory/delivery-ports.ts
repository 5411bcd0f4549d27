/** The ports of one serving period on the in-memory broker. They send only while the gate of that period is open. */

import { BATCH_BYTES } from '../../../src/domain/wire/batches.ts';
import type { Gate } from '../../../src/services/fence.ts';
import { MAX_SERIAL_WRITES } from '../../../src/services/nats/streams/batch.ts';
import type { DeliveryPorts, Journal } from '../../../src/services/ports.ts';
import type { Tally } from '../../../src/services/tally.ts';
import type { MemoryBroker } from './broker.ts';
import { memoryCopies } from './copies.ts';
import { memoryEntries } from './entries.ts';
import type { Faults } from './faults.ts';
import { memoryKept } from './kept.ts';
import { memoryParked } from './parked.ts';
import { memoryPosts } from './posts.ts';
import { memoryRails } from './rails.ts';
import { memoryRowWatch } from './row-watch.ts';
import { memoryRows } from './rows.ts';
import { type Pace, Wire } from './wire.ts';

export function memoryDeliveryPorts(of: {
  broker: MemoryBroker;
  incarnation: string;
  journal: Journal;
  tally: Tally;
  gate?: Gate;
  faults?: Faults;
  pace?: Pace;
  batchBytes?: number;
  maxSerialWrites?: number;
}): DeliveryPorts {
  const { broker, incarnation, journal, tally } = of;
  const wire = new Wire(of);
  return {
    posts: memoryPosts(wire),
    entries: memoryEntries({ wire, incarnation }),
    copies: memoryCopies({ wire, incarnation }),
    parked: memoryParked({ wire, incarnation }),
    kept: memoryKept(wire),
    rows: memoryRows(wire),
    rowWatch: memoryRowWatch(wire),
    rails: memoryRails({ wire, journal, tally }),
    batchBytes: () => of.batchBytes ?? BATCH_BYTES,
    maxSerialWrites: () => of.maxSerialWrites ?? MAX_SERIAL_WRITES,
    maxPayload: () => broker.maxPayload,
    receivedBytes: () => 0,
  };
}

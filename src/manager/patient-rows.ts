/** Reads and writes of rows that outlast an election. On a single server, nothing is repeated. */
import type { NatsConnection } from '@nats-io/nats-core';
import { electionsOn, repeated } from '../services/nats/connection/elections.ts';
import { listKeys, type RowWrite, readGuardedRow, type readRow, writeRow } from '../services/nats/rows/rows.ts';

export interface PatientRows {
  readonly limitMs: number;
  readonly list: typeof listKeys;
  readonly read: typeof readGuardedRow;
  /** @param readBack For a bucket that may not be read from its leader. */
  write(asked: Parameters<typeof writeRow>[0] & { expect: number }, readBack?: typeof readRow): Promise<RowWrite>;
}

export function patientRows(connection: NatsConnection): PatientRows {
  const limitMs = electionsOn(connection);
  const answered = <T extends { kind: string }>(work: () => Promise<T>): Promise<T> =>
    repeated(limitMs, work, ({ kind }) => (kind === 'failed' || kind === 'unanswered') && !connection.isClosed());
  return {
    limitMs,
    list: (asked) => answered(() => listKeys(asked)),
    read: (asked) => answered(() => readGuardedRow(asked)),
    write: (asked, readBack = readGuardedRow) => {
      let attempts = 0;
      return answered(async (): Promise<RowWrite> => {
        const written = await writeRow(asked);
        if (attempts++ === 0 || written.kind !== 'conflict') return written;
        // The write that came first may be our own, whose answer was lost.
        const row = await readBack(asked);
        if (row.kind === 'failed' || row.revision <= asked.expect) return { kind: 'unanswered', why: 'timeout' };
        const isOurs = row.kind === 'found' && Buffer.from(row.data).toString() === JSON.stringify(asked.value);
        return isOurs ? { kind: 'stored', revision: row.revision } : written;
      });
    },
  };
}

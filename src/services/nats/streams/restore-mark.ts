/** Tells readers a restore from a crash. After a restore, what they have confirmed since the backup is to be done again. */
import { z } from 'zod';
import { RESTORE_METADATA } from '../../../domain/wire/saved-streams.ts';
import { streams } from '../../../domain/wire/subjects.ts';
import type { Silent } from '../../ports.ts';
import type { GatedBroker } from '../connection/gated-broker.ts';

const infoSchema = z.object({ config: z.object({ metadata: z.record(z.string(), z.string()).optional() }) });

export class RestoreMark {
  /** Undefined unless INBOX has come from a backup. It is short, because every copy carries it. */
  value: string | undefined;

  async read(broker: GatedBroker, space: string): Promise<{ kind: 'read' } | Silent> {
    const info = await broker.api(`STREAM.INFO.${streams(space).inbox}`, {}, infoSchema);
    if (info.kind === 'silent') return info;
    if (info.kind === 'reply') this.value = info.value.config.metadata?.[RESTORE_METADATA]?.split('-')[0];
    return { kind: 'read' };
  }
}

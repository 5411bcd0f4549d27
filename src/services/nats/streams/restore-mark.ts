/** Tells readers a restore or a rebuild from a crash, by the metadata of INBOX. */
import { hash } from 'node:crypto';
import { z } from 'zod';
import { EPOCH_METADATA, lastSeqIn } from '../../../domain/wire/epoch.ts';
import { RESTORE_METADATA } from '../../../domain/wire/saved-streams.ts';
import { streams } from '../../../domain/wire/subjects.ts';
import type { Silent } from '../../ports.ts';
import { STREAM_NOT_FOUND } from '../connection/driver-errors.ts';
import { type GatedBroker, silence } from '../connection/gated-broker.ts';

const infoSchema = z.object({ config: z.object({ metadata: z.record(z.string(), z.string()).optional() }) });

export class RestoreMark {
  /** Undefined unless INBOX has come from a backup. It is short, because every copy carries it. */
  value: string | undefined;
  /** See `domain/wire/epoch.ts`. */
  epoch = 0;
  /** The posts up to this sequence are older than the epoch. */
  earlierUpTo = 0;

  async read(broker: GatedBroker, space: string): Promise<{ kind: 'read' } | Silent> {
    const info = await broker.api(`STREAM.INFO.${streams(space).inbox}`, {}, infoSchema);
    if (info.kind === 'silent') return info;
    // A cluster also refuses while it has no leader, and INBOX may well have a mark then.
    if (info.kind === 'refused' && info.code !== String(STREAM_NOT_FOUND)) return silence(info);
    const metadata = info.kind === 'reply' ? info.value.config.metadata : undefined;
    const { [RESTORE_METADATA]: restore, [EPOCH_METADATA]: mark = '' } = metadata ?? {};
    this.value = restore?.split('-')[0];
    this.earlierUpTo = lastSeqIn(mark);
    // A restore by an earlier release writes only its id.
    if (restore || mark) this.epoch = Number.parseInt(hash('sha256', `${restore} ${mark}`).slice(0, 13), 16);
    return { kind: 'read' };
  }
}

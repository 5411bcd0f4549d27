/** `cotal usage`: shows what takes the room in the store. Needs no daemon. */
import { LIFE_S } from '../../domain/auth/profiles.ts';
import { UsageTable } from '../../domain/storage/holding.ts';
import { judgeRoom } from '../../launcher/doctor/room-fact.ts';
import { scanStore } from '../../services/storage/scan.ts';
import { StoreLimit } from '../../services/storage/store-limit.ts';
import { gatedBroker } from '../shared/admin-rail.ts';
import { integerIn, oneOf } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';
import { type Opened, withConnection } from '../shared/open-mesh.ts';
import { removeConfirmed } from '../shared/remove-confirmed.ts';
import { usageText } from './usage-text.ts';

interface Options {
  readonly by?: 'channel' | 'sender';
  readonly limit?: number;
}

export const define: Define = (command, frame) => {
  command
    .option('--by <what>', 'sum up by channel or by sender (default: by both)', oneOf('--by', ['channel', 'sender']))
    .option('--limit <n>', 'how many rows to show (default: 20; all with --json)', integerIn('--limit', 1))
    .action(
      frame.action(async (call, { by, limit }: Options) => {
        const { out } = call;
        const workspace = call.workspace();
        const table = new UsageTable(by);
        const read = async (opened: Opened) => {
          const broker = gatedBroker(opened);
          await out.waiting('reading the store', async (progress) => {
            await removeConfirmed(workspace, progress);
            await scanStore({ broker, space: workspace.space, progress }, (holding) => table.add(holding));
          });
          return new StoreLimit(workspace).measure(broker);
        };
        const measured = await withConnection(workspace, 'storage', read, LIFE_S.storage);
        const { rows } = table;
        if (out.json) for (const row of rows.slice(0, limit)) out.answer(row, '');
        out.text(rows.length === 0 ? 'no posts are stored' : usageText(out, rows, limit));
        const { ok, words } = judgeRoom(measured);
        if (ok) out.text(words);
        else out.remark(`! ${words}`);
        return 0;
      }),
    );
  examples(command, 'cotal usage', 'cotal usage --by sender --limit 5', 'cotal usage --json');
};

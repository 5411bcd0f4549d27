/** `cotal cluster standby`: writes or renews the workspace of a standby daemon on another machine. */
import { resolve } from 'node:path';
import { certificateWarning, writeStandby } from '../../launcher/cluster/handout.ts';
import { integerIn, nonEmpty, urls } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';

const DAY_S = 86_400;

export const define: Define = (command, frame) => {
  command
    .requiredOption('--out <dir>', 'where to write it', nonEmpty('--out'))
    .option('--valid <seconds>', 'lifetime of its credentials (default: a week)', integerIn('--valid', 1, 366 * DAY_S))
    .option('--server <urls>', 'the servers as the standby reaches them (default: those of the mesh)', urls)
    .action(
      frame.action(async (call, flags: { out: string; valid?: number; server?: string }) => {
        const [workspace, out, lifeS] = [call.workspace(), resolve(flags.out), flags.valid ?? 7 * DAY_S];
        const expiresAt = new Date(Date.now() + lifeS * 1000).toISOString();
        const { url } = await writeStandby({ ...flags, ...workspace, out, lifeS });
        const warning = certificateWarning(workspace, url);
        if (warning !== undefined) call.out.remark(warning);
        call.out.answer(
          { folder: out, servers: url, expiresAt },
          [
            `✓ wrote ${out} for ${url}`,
            `  Copy it to its machine, and run in it:  cotal deliver --standby --space ${workspace.space}`,
            `  Write and copy it again before ${expiresAt}; the daemon needs no restart.`,
          ].join('\n'),
        );
        return 0;
      }),
    );
  examples(command, 'cotal cluster standby --out standby');
};

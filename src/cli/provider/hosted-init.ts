/** `cotal hosted init`: writes a wrangler project that deploys the provider plane as a Cloudflare Worker. */
import { resolve } from 'node:path';
import { writeProject } from '../../provider/server/project.ts';
import type { ExitCode } from '../shared/failure.ts';
import { nonEmpty } from '../shared/flags.ts';
import { type Define, examples } from '../shared/frame.ts';

const update = ['npx wrangler d1 migrations apply DB --remote', 'npx wrangler deploy'];
const first = [
  'npx wrangler d1 create plane3-provider    # enter its database_id in wrangler.jsonc',
  ...update,
  'cotal hosted workspace add NAME --emit > workspace.sql',
  'npx wrangler d1 execute DB --remote --file workspace.sql',
];

export const define: Define = (command, frame) => {
  command
    .argument(
      '<dir>',
      'directory of the project; an existing one is updated and keeps its configuration',
      nonEmpty('the directory'),
    )
    .action(
      frame.action<[dir: string]>(async (call, given): Promise<ExitCode> => {
        const dir = resolve(given);
        const { updated } = await writeProject(dir);
        const done = `✓ ${updated ? 'updated the' : 'wrote a'} wrangler project in ${dir}. To deploy it, run there:`;
        call.out.answer({ dir, updated }, [done, ...(updated ? update : first)].join('\n  '));
        return 0;
      }),
    );
  examples(command, 'cotal hosted init ./provider-plane');
};

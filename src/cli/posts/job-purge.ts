/** `cotal job --cancel` for a request that came on a channel or from the hosted server. Only a purge ends it. */
import type { TreeJob } from '../../domain/client/job-tree.ts';
import { idText } from '../../domain/terminal-text.ts';
import { optionWords } from '../shared/command-text.ts';
import type { Call } from '../shared/frame.ts';

/** Each space numbers its own posts, as does the hosted server, so the command names more than the sequence. */
export function purgeOf({ channel, from, seq }: TreeJob, { root, space }: Call['shared']): string {
  const post = optionWords({ channel, sender: from, post: String(seq) });
  return ['cotal purge', ...post, '--yes', ...optionWords({ root, space })].join(' ');
}

const SHARED_NUMBER =
  '! each hosted agent numbers its own messages, so this may match one for another agent of the node; without --yes, it only counts what it would erase';

/** @returns Whether any of the jobs is such a request. */
export function advisePurge({ out, shared }: Call, jobs: readonly TreeJob[]): boolean {
  const posts = new Map(jobs.filter(({ channel }) => channel !== undefined).map((job) => [purgeOf(job, shared), job]));
  for (const [purge, { id, from, to, channel, seq, state }] of posts) {
    const why = `${idText(id)} of ${from} came on ${channel}, and only a direct post can be taken back.`;
    out.answer(
      { id, from, to, channel, seq, state, cancelled: false, purge },
      `${why} This erases it for every member, and ends its child jobs:\n  ${purge}`,
    );
  }
  if (jobs.some(({ channel }) => channel?.startsWith('hosted.'))) out.remark(SHARED_NUMBER);
  if (posts.size > 0) out.remark('! nothing was cancelled');
  return posts.size > 0;
}

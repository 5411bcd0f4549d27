/** `cotal job --cancel` for a request that came on a channel or from the hosted server. Only a purge ends it. */
import { isHostedPost } from '../../domain/client/addressed.ts';
import type { TreeJob } from '../../domain/client/job-tree.ts';
import { idText } from '../../domain/terminal-text.ts';
import { optionWords } from '../shared/command-text.ts';
import type { Call } from '../shared/frame.ts';

/** Each space numbers its own posts, as does each hosted agent, so the command names more than the sequence. */
export function purgeOf({ channel, from, seq, id }: TreeJob, { root, space }: Call['shared']): string {
  const hosted = isHostedPost(channel ?? '', from) && { id };
  const post = optionWords({ channel, sender: from, post: String(seq), ...hosted });
  return ['cotal purge', ...post, '--yes', ...optionWords({ root, space })].join(' ');
}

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
  if (posts.size > 0) out.remark('! nothing was cancelled');
  return posts.size > 0;
}

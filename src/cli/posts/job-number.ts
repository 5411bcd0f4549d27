/** `cotal job '#313'`: a job by the number that `status` shows. `#313` is a legal id too, so a number never changes a job. */
import { isHostedPost } from '../../domain/client/addressed.ts';
import { nameOf } from '../../domain/client/agent-names.ts';
import { isOpen, type TreeJob } from '../../domain/client/job-tree.ts';
import { idText } from '../../domain/terminal-text.ts';
import { inWorkspace } from '../shared/command-text.ts';
import type { Call } from '../shared/frame.ts';
import { cancelOf } from './cancel-command.ts';
import { purgeOf } from './job-purge.ts';
import { printTree } from './job-tree.ts';

/** The number in `#313` or `313`. */
export const numberIn = (id: string): number | undefined =>
  /^#?[1-9]\d{0,14}$/.test(id) ? Number(id.replace('#', '')) : undefined;

export const isPostNumber = (id: string): boolean => id.startsWith('#') && numberIn(id) !== undefined;

const cancelText = (cancel: string | undefined): string =>
  cancel === undefined ? '  its id cannot be typed, so this command cannot cancel it' : `  to cancel it: ${cancel}`;

const purgeText = (purge: string): string =>
  `  only a direct post can be cancelled; this erases it for every member: ${purge}`;

/** Prints the jobs, and the command that ends each one that is open. */
export async function printWithCancel(call: Call, trees: readonly TreeJob[]): Promise<void> {
  const { out, shared } = call;
  const purges = new Set<string>();
  for (const tree of trees) {
    const canCancel = isOpen(tree) && tree.channel === undefined;
    const cancel = canCancel ? cancelOf(tree, shared) : undefined;
    await printTree(call, { ...tree, ...(cancel && { cancel }) });
    if (canCancel) out.text(cancelText(cancel));
    else if (isOpen(tree)) purges.add(purgeOf(tree, shared));
  }
  for (const purge of purges) out.text(purgeText(purge));
}

export function pointToNumber({ out, shared }: Call, seq: number, to: string): void {
  const command = inWorkspace(`cotal job '#${seq}'`, shared);
  out.remark(`! #${seq} is the number of a job of ${nameOf(to)}, not its id; this shows the id: ${command}`);
}

/** A channel's post may be pending for further members, whose backlogs the search has not read. */
export function pointToMembers({ out, shared }: Call, trees: readonly TreeJob[]): void {
  const post = trees.find(({ channel, from }) => channel !== undefined && !isHostedPost(channel, from));
  if (post === undefined) return;
  const command = inWorkspace(`cotal pending --post ${post.seq}`, shared);
  out.remark(`• #${post.seq} is a channel's post, and may be pending for other members too: ${command}`);
}

/** Names the open ones among the jobs of a number that another job has as its id, and the command that ends each. */
export function warnOfNumbered({ out, shared }: Call, trees: readonly TreeJob[]): void {
  for (const tree of trees.filter(isOpen)) {
    const { seq, id, to, state, channel } = tree;
    out.remark(`! #${seq} is also the number of a job of ${nameOf(to)} (${idText(id)}, ${state})`);
    out.remark(channel === undefined ? cancelText(cancelOf(tree, shared)) : purgeText(purgeOf(tree, shared)));
  }
}

/** The command that takes a direct post back. */
import { nameOf } from '../../domain/client/agent-names.ts';
import { exactWord, inWorkspace, optionWords } from '../shared/command-text.ts';
import type { Call } from '../shared/frame.ts';

/** Undefined if the id cannot be typed. */
export function cancelOf(
  { id, to, from }: { id: string; to: string; from?: string | undefined },
  shared: Call['shared'],
): string | undefined {
  const typed = exactWord(id);
  if (typed === undefined) return undefined;
  const options = inWorkspace([...optionWords({ to: nameOf(to), as: from }), '--cancel'].join(' '), shared);
  return id.startsWith('-') ? `cotal job ${options} -- ${typed}` : `cotal job ${typed} ${options}`;
}

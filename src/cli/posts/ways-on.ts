/** What `cotal ask --to` says when its wait ends before the job does. */
import { setTimeout as pause } from 'node:timers/promises';
import type { Agent } from '../../client/client.ts';
import { jobText, jobTextWithNote } from '../../domain/client/job.ts';
import { idText } from '../../domain/terminal-text.ts';
import { optionWords, word } from '../shared/command-text.ts';
import type { Call } from '../shared/frame.ts';

/** Whoever has stopped waiting does not want to wait for a daemon that hangs. */
const LOOK_MS = 3_000;

/** The stderr of a run goes into its worker's log and into a parked post, where no note may be. */
export const showsNotes = (): boolean => process.env.COTAL_ID === undefined;

/** Prints the job's state, and the commands that wait again and cancel it. */
export async function printWaysOn(
  { out, shared: { root, space } }: Call,
  agent: Agent,
  { to, id, as }: { to: string; id: string; as: string },
): Promise<void> {
  const looking = agent.job({ to, id }).catch(() => undefined);
  const job = await Promise.race([looking, pause(LOOK_MS, undefined, { ref: false })]);
  const where = optionWords({ to, as, root, space }).join(' ');
  const [named, isDashed] = [word(id), id.startsWith('-')];
  const stateText = showsNotes() ? jobTextWithNote : jobText;
  out.remark(`• ${idText(id)} is ${stateText(job ?? { state: 'unknown', why: 'daemon' }, Date.now())}`);
  out.remark(`  to wait again: cotal ask --id${isDashed ? '=' : ' '}${named} ${where}`);
  out.remark(`  to cancel it:  cotal job ${isDashed ? `${where} --cancel -- ${named}` : `${named} ${where} --cancel`}`);
}

/** Does this at Ctrl-C, and then ends by that signal, so that a shell stops its script. A second one ends it at once. */
export function beforeInterrupt(work: () => Promise<void>): void {
  process.once('SIGINT', () => void work().finally(() => process.kill(process.pid, 'SIGINT')));
}

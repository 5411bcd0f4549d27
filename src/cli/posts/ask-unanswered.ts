/** What `cotal ask --to` says when its wait ends before the job does. */
import { setTimeout as pause } from 'node:timers/promises';
import type { Agent, JobRequest } from '../../client/client.ts';
import { jobText } from '../../domain/client/job.ts';
import { idText, quoted, terminalText } from '../../domain/terminal-text.ts';
import type { Call } from '../shared/frame.ts';

/** Whoever has stopped waiting does not want to wait for a daemon that hangs. */
const LOOK_MS = 3_000;

const word = (text: string): string => (/^[\w.:@/=-]+$/.test(text) ? text : quoted(terminalText(text)));

/** Prints the job's state, and the commands that wait again and cancel it. */
export async function printWaysOn({ out, shared }: Call, agent: Agent, as: string, job: JobRequest): Promise<void> {
  const looking = agent.job(job).catch(() => undefined);
  const found = await Promise.race([looking, pause(LOOK_MS, undefined, { ref: false })]);
  const { root, space } = shared;
  const where = Object.entries({ to: job.to, as, root, space })
    .flatMap(([name, value]) => (value === undefined ? [] : [`--${name} ${word(value)}`]))
    .join(' ');
  const [id, isDashed] = [word(job.id), job.id.startsWith('-')];
  out.remark(`• ${idText(job.id)} is ${jobText(found ?? { state: 'unknown', why: 'daemon' }, Date.now())}`);
  out.remark(`  to wait again: cotal ask --id${isDashed ? '=' : ' '}${id} ${where}`);
  out.remark(`  to cancel it:  cotal job ${isDashed ? `${where} --cancel -- ${id}` : `${id} ${where} --cancel`}`);
}

/** Finds the questions that await an agent's answer, and confirms those that it has answered. */
import type { Agent, Message } from '../../client/client.ts';
import { briefly } from '../../connectors/warnings/post-warnings.ts';
import { nameOf } from '../../domain/client/agent-names.ts';
import { linkOf } from '../../domain/client/child.ts';
import { directChannel, markOf } from '../../domain/client/direct.ts';
import { readChildId } from '../../domain/wire/link.ts';
import { HISTORY_MAX } from '../../domain/wire/ops/limits.ts';
import type { Call } from '../shared/frame.ts';
import { ownAgent } from '../shared/own-agent.ts';
import { cancelOf } from './cancel-command.ts';

export interface Question {
  readonly seq: number;
  readonly msg: Message;
  /** Its position among the agent's pending posts, if it was listed as one. */
  readonly key?: number;
}

export interface OpenQuestions {
  /** Oldest first. */
  readonly questions: Question[];
  /** How many posts for the agent were not read, because a reader holds them or they are too large. */
  readonly unread: number;
}

/** The direct questions that are pending, and the child jobs that were confirmed without an answer. */
export async function openQuestions(agent: Agent): Promise<OpenQuestions> {
  const own = directChannel(agent.principal);
  const found = new Map<number, Question>();
  let unread = 0;
  // The pending posts come first, so that a child that is confirmed in between is found by the second search.
  for (let page = { after: 0, more: true }; page.more;) {
    const { items, count, ...next } = await agent.addressed({ after: page.after, limit: HISTORY_MAX });
    for (const post of items.filter(({ msg }) => msg.channel === own && markOf(msg)?.asks)) found.set(post.seq, post);
    unread += next.more ? (next.omitted?.length ?? 0) : count - items.length;
    page = next;
  }
  const readText = async ({ id, seq }: { id: string; seq: number }): Promise<void> => {
    const post = (await agent.wholeThread(own, id, seq - 1)).items.find((each) => each.seq === seq);
    if (post === undefined) unread++;
    else found.set(seq, post);
  };
  for (let page = { after: 0, more: true }; page.more;) {
    const { questions, ...next } = await agent.askDaemon('confirmedQuestions', { after: page.after });
    await Promise.all(questions.map(readText));
    page = next;
  }
  const all = [...found.values()].sort((a, b) => a.seq - b.seq);
  const answered = await Promise.all(all.map(({ msg, seq }) => agent.hasReplied({ message: msg, seq })));
  return { questions: all.filter((_, at) => !answered[at]), unread };
}

/**
 * Says what has become of a listed question:
 *
 * - `open`: it awaits its answer.
 * - `running`: it is a child job that awaits its answer, and a reader may have fetched it. That reader confirms it.
 * - `ended`: it was answered or withdrawn.
 * - `not-pending`: it is a plain question that was read or cancelled. The daemon does not know which.
 */
export async function standingOf(
  agent: Agent,
  question: Question,
): Promise<'open' | 'running' | 'ended' | 'not-pending'> {
  const { msg, seq, key = 1 } = question;
  if (await agent.hasReplied({ message: msg, seq })) return 'ended';
  const isPending = (await agent.pendingThread(msg.channel, msg.id)).items.some((post) => post.seq === seq);
  if (linkOf(msg) === undefined || readChildId(msg.id) === undefined) return isPending ? 'open' : 'not-pending';
  const { state, isRunning } = await agent.questionState(nameOf(msg.from.id), msg.id);
  if (state === 'confirmed') return 'open';
  if (state === 'answered' || !isPending || (await agent.isOrphan(question))) return 'ended';
  if (!isRunning) return 'open';
  // A restarted daemon has forgotten which posts were given back. It still lists those that no reader can have.
  const free = await agent.addressed({ after: key - 1, limit: 1 });
  return free.items.some((post) => post.seq === seq) ? 'open' : 'running';
}

/** The advice that removes an answered question, and none of the agent's other posts. */
function removalText({ shared }: Pick<Call, 'shared'>, { principal }: Agent, { id, from }: Message): string {
  // Where the shell has an agent of its own, a cancel without --as finds only that agent's jobs.
  const cancel = cancelOf({ id, to: principal, from: ownAgent(process.env) && nameOf(from.id) }, shared);
  return cancel === undefined ? '' : `; to remove it and keep the answer, run in the workspace: ${cancel}`;
}

/** The warning for an answered child job that is left to its reader. A reader that has died looks like one that works. */
export function staysPending(call: Pick<Call, 'shared'>, agent: Agent, job: Message): string {
  const risk = 'if that reader has died, the next worker may run it again';
  return `the job stays pending, because a reader may have it; ${risk}${removalText(call, agent, job)}`;
}

/** Confirms a question by its sender and its id. The answer is stored by then, so a failure is only a warning. */
export async function confirmAnswered(
  call: Pick<Call, 'out' | 'shared'>,
  agent: Agent,
  question: Message,
): Promise<void> {
  const { from, id, replyTo = '' } = question;
  const settled = await briefly(agent.askDaemon('settlePosts', { replies: [{ from: from.id, id, replyTo }] }));
  const [{ state = 'unknown' } = {}] = settled?.states ?? [];
  if (state === 'unknown')
    call.out.remark(
      `! the answer is stored, but its question may still be pending${removalText(call, agent, question)}`,
    );
}

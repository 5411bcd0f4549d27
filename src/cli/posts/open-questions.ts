/** Finds the questions that await an agent's answer, and confirms those that it has answered. */
import type { Agent, Message } from '../../client/client.ts';
import { briefly } from '../../connectors/warnings/post-warnings.ts';
import { nameOf } from '../../domain/client/agent-names.ts';
import { linkOf } from '../../domain/client/child.ts';
import { directChannel, markOf } from '../../domain/client/direct.ts';
import { readChildId } from '../../domain/wire/link.ts';
import { HISTORY_MAX } from '../../domain/wire/ops/limits.ts';
import type { Output } from '../shared/output.ts';

export interface Question {
  readonly seq: number;
  readonly msg: Message;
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

/** Whether a listed question still awaits its answer. */
export async function isStillOpen(agent: Agent, question: Question): Promise<boolean> {
  const { msg, seq } = question;
  if (await agent.hasReplied({ message: msg, seq })) return false;
  if (linkOf(msg) !== undefined && readChildId(msg.id) !== undefined) {
    const { state } = await agent.questionState(nameOf(msg.from.id), msg.id);
    if (state === 'confirmed' || state === 'answered') return state === 'confirmed';
  }
  const { items } = await agent.pendingThread(msg.channel, msg.id);
  return items.some((post) => post.seq === seq) && !(await agent.isOrphan(question));
}

/** Confirms a question by its sender and its id. The answer is stored by then, so a failure is only a warning. */
export async function confirmAnswered(out: Output, agent: Agent, { from, id, replyTo = '' }: Message): Promise<void> {
  const settled = await briefly(agent.askDaemon('settlePosts', { replies: [{ from: from.id, id, replyTo }] }));
  const [{ state = 'unknown' } = {}] = settled?.states ?? [];
  if (state === 'unknown')
    out.remark('! the answer is stored, but its question may still be pending; "cotal inbox" confirms it');
}

/** Checks a typed answer to a child job. The parent gets only the first answer, so a later one must not pass for a correction. */
import { isDeepStrictEqual } from 'node:util';
import type { Agent, DirectRequest, Message, PostRequest } from '../../client/client.ts';
import { parentSchema } from '../../client/working/parent.ts';
import { agentNamed, isNamed, nameOf } from '../../domain/client/agent-names.ts';
import { linkOf } from '../../domain/client/child.ts';
import { directChannel, isDirectChannelOf, recipientOf } from '../../domain/client/direct.ts';
import { isAnswer } from '../../domain/client/job.ts';
import { quoteOf } from '../../domain/client/quote.ts';
import { authorInRun } from '../../domain/client/reply.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { word } from '../../domain/terminal-text.ts';
import { readChildId } from '../../domain/wire/link.ts';
import { dataOf, readJson, shaped, textOf } from '../../domain/wire/message.ts';
import { briefly } from '../warnings/post-warnings.ts';

type Reply = Partial<PostRequest & DirectRequest>;

export interface ChildAnswer {
  /** The child job that the reply answers, if it was found. */
  readonly question?: Message | undefined;
  /** Set if a reader may have that job, and so will confirm it. */
  readonly isRunning?: boolean | undefined;
  readonly warnings: readonly string[];
}

const UNCHECKED =
  'the delivery daemon has not said whether this question was answered before; only its first answer counts';

/**
 * Whether this process belongs to the run of that child job. Such a run may answer again, because a repeated run may word
 * its answer differently. The MCP server of a run may have only COTAL_JOB.
 */
const isOwnRun = ({ principal }: Agent, id: string): boolean =>
  authorInRun(process.env, directChannel(principal), id) !== undefined ||
  shaped(parentSchema, readJson(Buffer.from(process.env.COTAL_JOB ?? '')))?.link.id === id;

/**
 * Checks an answer to a child job. A reply to any other post passes, and so does every reply while no daemon answers.
 * @throws Plane3Error `reply.answered`, `reply.asked-anew`.
 */
export async function checkChildAnswer(agent: Agent, reply: Reply): Promise<ChildAnswer> {
  const { replyTo: id, to, channel = '', addendum } = reply;
  const name = to === undefined ? recipientOf(channel) : nameOf(agentNamed(to));
  if (!id || name === undefined || agent.open) return { warnings: [] };
  // Without `to`, on the agent's own channel, only the question can name its asker.
  const asker = to === undefined && isDirectChannelOf(channel, agent.principal) ? undefined : name;
  const isToChild = !addendum && readChildId(id) !== undefined;
  if (isToChild && isOwnRun(agent, id)) return { warnings: [] };

  const checking = isToChild ? checkAnswer(agent, reply, id, asker) : checkAddition(agent, reply, id, asker);
  const checked = await briefly(checking);
  if (checked instanceof Error) throw checked;
  return checked ?? { warnings: isToChild ? [UNCHECKED] : [] };
}

/** Returns the refusal, if there is one. */
async function checkAnswer(agent: Agent, reply: Reply, id: string, asker?: string): Promise<ChildAnswer | Error> {
  const question = await findQuestion(agent, id, asker);
  const from = asker ?? (question && nameOf(question.from.id));
  if (from === undefined) return { warnings: [] };
  const [{ state, by, isRunning }, sent] = await Promise.all([agent.questionState(from, id), sentTo(agent, from, id)]);
  if (by !== undefined) return new Plane3Error('reply.asked-anew', { asker: from, id, by });
  const first = sent.find((post) => post.replyTo === id && isAnswer(post));
  const isSame = first && textOf(first) === (reply.text ?? '') && isDeepStrictEqual(dataOf(first), reply.data);
  const isFirst = first === undefined && state !== 'answered';
  if (isFirst || isSame) return { question, isRunning, warnings: [] };
  return (await isOwnChild(agent, from, id)) ? { warnings: [] } : refusal(from, question, first);
}

/** A worker would run an addition to an answer as a new job. Returns the refusal, if there is one. */
async function checkAddition(agent: Agent, reply: Reply, id: string, asker?: string): Promise<Error | undefined> {
  if (asker === undefined || (reply.replyAuthor ?? agent.principal) !== agent.principal) return undefined;
  const answer = (await sentTo(agent, asker, id)).findLast((post) => post.id === id && isAnswer(post));
  const child = answer?.replyTo ?? '';
  if (readChildId(child) === undefined || isOwnRun(agent, child)) return undefined;
  if (await isOwnChild(agent, asker, child)) return undefined;
  return refusal(asker, await findQuestion(agent, child, asker), answer);
}

/** Whether the agent has itself sent this child to `to`. Its replies to the child are then notes, and no answers. */
async function isOwnChild(agent: Agent, to: string, id: string): Promise<boolean> {
  return (await sentTo(agent, to, id)).some((post) => post.id === id && linkOf(post)) || agent.isJobOpen({ to, id });
}

/** The agent's own posts to the asker that have this id or reply to it. */
async function sentTo(agent: Agent, asker: string, id: string): Promise<Message[]> {
  const { items } = await agent.wholeThread(directChannel(asker), id, 0);
  return items.map(({ msg }) => msg).filter(({ from }) => from.id === agent.principal);
}

async function findQuestion(agent: Agent, id: string, asker?: string): Promise<Message | undefined> {
  const own = directChannel(agent.principal);
  const reads = await Promise.all([agent.pendingThread(own, id), agent.wholeThread(own, id, 0)]);
  const posts = reads.flatMap(({ items }) => items.map(({ msg }) => msg));
  return posts.find((post) => post.id === id && linkOf(post) && isNamed(post.from.id, asker ?? post.from.id));
}

function refusal(asker: string, question: Message | undefined, first: Message | undefined): Error {
  const { request, above: [top] = [] } = (question && linkOf(question)) ?? {};
  const job = request && top ? `${word(request)} --to ${nameOf(top)}` : 'ID';
  const answer = first ? quoteOf(first) : 'a post that has left the history';
  return new Plane3Error('reply.answered', { asker, answer, job });
}

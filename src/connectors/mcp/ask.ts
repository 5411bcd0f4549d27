/** The tool `ask`. It hears the reply itself, so the agent need not be a member of the channel. */
import { randomUUID } from 'node:crypto';
import { z } from 'zod';
import { type Agent, type Message, Plane3Error, type Posted } from '../../client/client.ts';
import { isNamed } from '../../domain/client/agent-names.ts';
import { jobText } from '../../domain/client/job.ts';
import { mentionsIn } from '../../domain/client/mentions.ts';
import { questionMarkOf } from '../../domain/client/question-mark.ts';
import { type TextOrData, textOrData } from '../../services/json-text.ts';
import type { WithAgent } from '../connection.ts';
import { postWarnings } from '../warnings/post-warnings.ts';
import { jobFields, shownJob } from './cancel.ts';
import type { ChildQuestions } from './child-questions.ts';
import { CrossedPosts } from './crossed-posts.ts';
import { destination, destinationOf } from './destination.ts';
import { waitingAdvice } from './instructions.ts';
import { parameters, WRITES, within } from './parameters.ts';
import { dataFlag } from './post.ts';
import { type Session, sentJob } from './session.ts';
import { fitting, LONGEST_ID, pageOf, type Shown, shownSchema, shownTo } from './shown.ts';
import type { ShownReplies } from './shown-replies.ts';

export const askTool = {
  description:
    'Ask one agent (to) or a channel, and wait for the first reply. If none comes in time, call it again with the id alone: the question is not asked twice. An agent is bob or local.bob; both work. If the reply has a receipt, confirm it.',
  inputSchema: parameters({
    ...destination,
    text: z.string().optional().describe('Not empty; not needed with id'),
    data: dataFlag,
    from: z.string().optional().describe('With channel: take only the reply of this agent'),
    context_id: z.string().optional().describe('Names a conversation'),
    id: z.string().max(LONGEST_ID).optional().describe('Only for waiting again: the id of the earlier call'),
    wait_seconds: within(z.number(), 0, 40, 40, 'How long to wait for the reply'),
  }),
  outputSchema: z.object({
    note: z.string().optional(),
    id: z.string(),
    outcome: z
      .enum(['answered', 'waiting', 'parked', 'no-reply', 'gone'])
      .describe('waiting: a reply may still come. After parked, no-reply or gone, none will'),
    state: jobFields.state.optional().describe('With to, unless it is answered: what has become of the question'),
    since: jobFields.since,
    listening: jobFields.listening,
    unwakeable: jobFields.unwakeable,
    reply: shownSchema.optional(),
    question: shownSchema
      .optional()
      .describe('The agent that you asked asks back. Answer it with post, then wait again'),
    warnings: z.array(z.string()).optional(),
  }),
  annotations: WRITES,
};
type Answer = z.infer<typeof askTool.outputSchema>;

type Input = z.infer<typeof askTool.inputSchema>;

interface Memory {
  input: Input;
  /** What was asked under this id, if that is known. */
  content: TextOrData | undefined;
  /** The questions in return that have ended a call. */
  readonly shown: Set<string>;
  /** Of a child: the name of its step, and once it is asked, its own id. */
  step?: string;
}

/** Applications end a call after a minute. */
const CALL_MS = 50_000;
/** Questions of which the id is enough. */
const REMEMBERED = 100;

interface McpAskOptions {
  readonly callMs?: number;
  readonly children?: ChildQuestions | undefined;
  /** Only with `--confirm explicit`. */
  readonly replies?: ShownReplies | undefined;
  readonly session?: Session | undefined;
}

export class McpAsk {
  readonly #withAgent: WithAgent;
  readonly #callMs: number;
  readonly #asked = new Map<string, Memory>();
  readonly #children: ChildQuestions | undefined;
  readonly #replies: ShownReplies | undefined;
  readonly #session: Session | undefined;
  readonly #crossed = new CrossedPosts();

  constructor(withAgent: WithAgent, { callMs = CALL_MS, children, replies, session }: McpAskOptions = {}) {
    this.#session = session;
    this.#replies = replies;
    this.#children = children;
    this.#withAgent = withAgent;
    this.#callMs = callMs;
  }

  async ask(given: Input, signal: AbortSignal): Promise<Answer> {
    let id = given.id || randomUUID();
    const known = this.#asked.get(id)?.input;
    const input = given.to || given.channel ? given : { ...known, wait_seconds: given.wait_seconds };
    const [from, contextId] = [given.from || input.from, input.context_id];
    refuseUnused(given, input);
    if (given.id && !input.to && !input.channel) throw new Plane3Error('mcp.which-question', { id });
    const where = destinationOf(input);
    const before = known !== undefined && known.to === input.to && known.channel === input.channel ? known : undefined;
    const typed = given.text ? textOrData(given.text, given.data) : undefined;
    const remembered = before && this.#asked.get(id)?.content;
    const content = typed ?? remembered ?? { text: '' };
    const request = { ...where, id, ...content, ...(contextId && { contextId }) };
    const found = { foundMentions: mentionsIn(content.text ?? '') };
    const memory = (before && this.#asked.get(id)) ?? this.#remember(id, { input, content: typed, shown: new Set() });
    if (this.#children && 'to' in request) memory.step ??= given.id || this.#children.nextStep(request);

    const ended = new AbortController();
    // A post that `ask` has heard counts as shown, so from then on no crossed post may end the call without it.
    const heard = new AbortController();
    const { promise: early, resolve: endEarly } = Promise.withResolvers<Omit<Answer, 'id'>>();
    let [isAsked, unsent] = [false, ''];
    const warnings: string[] = [];
    const asking = async (agent: Agent): Promise<Omit<Answer, 'id'>> => {
      let warned: Promise<unknown> | undefined;
      const children = 'to' in request ? this.#children : undefined;
      /** A child's id derives from its step and its text, so one that an earlier run has asked has this text. */
      const keepChildId = (childId: string): boolean => {
        if (children === undefined || childId === memory.step) return false;
        id = childId;
        this.#remember(id, memory).step = id;
        return true;
      };
      const onAsked = (posted: Posted, earlier?: Message): void => {
        // The library has compared this content with the earlier question, unless it is that of a child.
        const isCompared = earlier !== undefined && children === undefined && content.text !== '';
        const hasThisText = keepChildId(posted.id) || !posted.duplicate || isCompared;
        isAsked = true;
        // A later call with the id alone goes by the question's own `from`, and not by that of this call.
        const askedOf = posted.duplicate ? (earlier ? questionMarkOf(earlier)?.to : before?.from) : from;
        const of = 'to' in where ? where.to : from || askedOf;
        if (this.#session && of) {
          const unheard = AbortSignal.any([wait.signal, heard.signal]);
          const crossing = this.#crossed.next(agent, { id, of, isDirect: 'to' in where }, unheard);
          crossing.then(() => endEarly({ outcome: 'waiting', note: crossedNote(of) })).catch(() => {});
        }
        memory.content = hasThisText ? content : remembered;
        memory.input = { ...input, from: askedOf };
        if (posted.duplicate) unsent = unsentNote(content, memory.content);
        else
          warned = postWarnings(agent, 'channel' in where ? where.channel : '', posted).then((all) =>
            warnings.push(...all),
          );
      };
      // The reply of a child does not stay pending.
      const replies = children ? undefined : this.#replies;
      const show = async (post: Message, share: number, isHeard: boolean): Promise<Shown> =>
        pageOf({ ...shownTo(agent, post, null), ...(await replies?.receiptOf(agent, post, isHeard)) }, 0, share);
      const onQuestion = async (question: Message): Promise<void> => {
        if (memory.shown.has(question.id)) return;
        memory.shown.add(question.id);
        heard.abort();
        endEarly({ outcome: 'waiting', question: await show(question, 1 / 2, false) });
      };
      // The application may miss this result, and a long reply is cut, so it stays pending.
      const options = { keepPending: true, isNewId: !given.id, ...(from && { from }) };
      const wait = {
        onAsked,
        onQuestion,
        waitMs: input.wait_seconds * 1_000,
        signal: AbortSignal.any([signal, ended.signal]),
      };
      try {
        const reply = await (children && 'to' in request
          ? children.ask(agent, { ...request, id: memory.step ?? id }, wait)
          : agent.ask({ ...request, ...found }, { ...options, ...wait })
        ).finally(() => heard.abort());
        // The kept reply of a child comes without a question.
        if (children && !isAsked && !keepChildId(reply.replyTo ?? id)) unsent = unsentNote(content, remembered);
        return { outcome: 'answered', reply: await show(reply, 2 / 3, true) };
      } catch (error) {
        if (error instanceof Plane3Error && error.is('ask.used-id') && memory.content === content)
          memory.content = undefined;
        if (!(error instanceof Plane3Error && (error.is('ask.timeout') || error.is('ask.unanswered')))) throw error;
        await warned;
        if (error.is('ask.unanswered')) {
          const { outcome } = error.facts;
          await replies?.keepNotices(agent, id);
          return { outcome, state: outcome === 'no-reply' ? 'done' : outcome, note: error.message };
        }
        const job = 'to' in where ? await agent.job({ to: where.to, id }).catch(() => undefined) : undefined;
        const state = job ? `It is ${jobText(job, Date.now())}. ` : '';
        const waited = this.#session && input.wait_seconds === 0 ? 'The question is stored' : error.message;
        const advice = this.#session ? `. ${waitingAdvice(await isWokenBy(agent, this.#session, where))}` : '';
        return { outcome: 'waiting', ...(job && shownJob(job)), note: `${state}${waited}${advice}` };
      }
    };
    const unannounced = (agent: Agent): Promise<Omit<Answer, 'id'>> =>
      this.#replies?.whileAsking(agent, id, () => asking(agent)) ?? asking(agent);
    // This call shows the end of the job by itself, so meanwhile the session does not watch it.
    const sent = this.#session && 'to' in where ? sentJob(where.to, id) : undefined;
    const session = await this.#session?.exchange({ forget: sent && [sent] });
    let isOpen = true;
    const late = setTimeout(() => {
      const what = isAsked ? 'no reply has come yet' : 'the question may not have been sent yet';
      endEarly({ outcome: 'waiting', note: `The mesh is slow to answer, and ${what}. Call ask again with this id.` });
    }, this.#callMs);
    try {
      const { note = '', ...answer } = await Promise.race([this.#withAgent(unannounced), early]);
      isOpen = answer.outcome === 'waiting';
      const [said, told] = [`${unsent} ${note}`.trim().slice(0, 1_000), answer.reply ? [] : fitting(warnings, 1 / 4)];
      return { ...(said && { note: said }), id, ...answer, ...(told.length > 0 && { warnings: told }) };
    } finally {
      clearTimeout(late);
      ended.abort();
      if (sent && isOpen && (isAsked || session?.wasWatched)) await this.#session?.exchange({ watch: { ...sent, id } });
    }
  }

  #remember(id: string, memory: Memory): Memory {
    const [oldest = id] = this.#asked.set(id, memory).keys();
    if (this.#asked.size > REMEMBERED) this.#asked.delete(oldest);
    return memory;
  }
}

/** Whether a reply there is known to wake the session. On a channel, that takes a membership. */
async function isWokenBy(
  agent: Agent,
  session: Session,
  where: { channel: string } | { to: string },
): Promise<boolean> {
  if (!session.isWoken || !(await session.exchange({}))?.canWake) return false;
  if ('to' in where) return true;
  const rows = await agent.memberships().catch(() => []);
  return rows.some(({ channel, state }) => channel === where.channel && state !== 'left');
}

const crossedNote = (name: string): string =>
  `No reply yet, but ${name} has sent you a direct post, and may be waiting for you. Call inbox with addressed now. Your question stays open.`;

/** @param asked The arguments with which the question is asked, or was asked before. */
function refuseUnused({ from, context_id: contextId }: Input, asked: Input): void {
  if (from && asked.to && !isNamed(asked.to, from) && !isNamed(from, asked.to)) {
    throw new Plane3Error('mcp.unused', { name: 'from', other: 'to' });
  }
  if (contextId && (asked.to || asked.channel) && contextId !== asked.context_id) {
    throw new Plane3Error('mcp.unused', { name: 'context_id', other: 'the id of an earlier question' });
  }
}

/** What a call is told whose id was used for a child, or for a question that cannot be read. Nothing if it only waits again. */
function unsentNote(content: TextOrData, earlier: TextOrData | undefined): string {
  if (content.text === '' || JSON.stringify(content) === JSON.stringify(earlier)) return '';
  return 'This text was NOT sent: its id was used for an earlier question, and this result is about that one. Ask without an id to send it.';
}
